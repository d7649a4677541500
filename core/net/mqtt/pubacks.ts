/** PUBACK (MQTT 3.1.1, section 3.4) is this header and the packet id. MQTT 5 reads it as success. */
const PUBACK_HEADER = 0x40_02;
const PUBACK_BYTES = 4;

export function pubacks(packetIds: readonly number[]): Buffer {
  const packets = Buffer.allocUnsafe(PUBACK_BYTES * packetIds.length);
  let at = 0;
  for (const packetId of packetIds) {
    at = packets.writeUInt16BE(PUBACK_HEADER, at);
    at = packets.writeUInt16BE(packetId, at);
  }
  return packets;
}
