import { encodeReading } from '../../../../core/protocol/index.ts';

export interface DueReading {
  topic: Buffer;
  boot: string;
  seq: number;
  tsMs: number;
  /** How many-th of all: decides its values. */
  nth: number;
}

/** PUBLISH, QoS 1 (MQTT 3.1.1, 3.3.1). */
const PUBLISH_QOS_1 = 0x32;

/** The PUBLISH packet of a reading as our devices send it. Made by hand: the generator shares the machine with what it measures. */
export function publishPacket({ topic, boot, seq, tsMs, nth }: DueReading, packetId: number): Buffer {
  const metrics = {
    temperature: 15 + (nth % 971) / 100,
    humidity: 40 + (nth % 307) / 10,
    battery: 3 + (nth % 89) / 100,
  };
  const payload = encodeReading({ tsMs, seq, boot, timeQuality: 'sync', metrics });
  // All of it is ASCII. From 128 to 16,383 the length takes two bytes, and no reading here is shorter or longer.
  const length = 2 + topic.length + 2 + payload.length;
  const packet = Buffer.allocUnsafe(3 + length);
  packet[0] = PUBLISH_QOS_1;
  packet[1] = (length & 0x7f) | 0x80;
  packet[2] = length >> 7;
  packet.writeUInt16BE(topic.length, 3);
  topic.copy(packet, 5);
  packet.writeUInt16BE(packetId, 5 + topic.length);
  packet.write(payload, 7 + topic.length, 'latin1');
  return packet;
}
