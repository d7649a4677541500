/** PUBACK of MQTT 3.1.1, section 3.4: two bytes, and the packet id. In MQTT 5 it stands for success. */
const PUBACK_HEADER = 0x40_02;
const PUBACK_BYTES = 4;

/** A PUBACK for each packet id, in order, to be written at once. */
export function pubacks(packetIds: readonly number[]): Buffer {
  const packets = Buffer.allocUnsafe(PUBACK_BYTES * packetIds.length);
  let at = 0;
  for (const packetId of packetIds) {
    at = packets.writeUInt16BE(PUBACK_HEADER, at);
    at = packets.writeUInt16BE(packetId, at);
  }
  return packets;
}
