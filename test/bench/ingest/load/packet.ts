import { encodeReading } from '../../../../core/protocol/index.ts';

export interface DueReading {
  topic: Buffer;
  /** Undefined for a plain reading, which carries `seq` and `tsMs` as the ordinary metrics `n` and `due`. */
  boot: string | undefined;
  seq: number;
  tsMs: number;
  /** The reading's overall number, which determines its values. */
  nth: number;
  isTasmota?: boolean;
}

/** PUBLISH, QoS 1 (MQTT 3.1.1, 3.3.1). */
const PUBLISH_QOS_1 = 0x32;

function payloadOf({ boot, seq, tsMs, nth, isTasmota }: DueReading): string {
  const metrics = {
    temperature: 15 + (nth % 971) / 100,
    humidity: 40 + (nth % 307) / 10,
    battery: 3 + (nth % 89) / 100,
  };
  if (boot !== undefined) return encodeReading({ tsMs, seq, boot, timeQuality: 'sync', metrics });
  if (!isTasmota) return JSON.stringify({ n: seq, due: tsMs, ...metrics });
  const BME280 = { Temperature: metrics.temperature, Humidity: metrics.humidity, DewPoint: 9.5, Pressure: 1003.2 };
  const Time = new Date(tsMs).toISOString().slice(0, -1);
  return JSON.stringify({ Time, n: seq, due: tsMs, BME280, PressureUnit: 'hPa', TempUnit: 'C' });
}

/** Builds a reading's PUBLISH packet by hand, for speed: the generator shares the machine with the system under test. */
export function publishPacket(reading: DueReading, packetId: number): Buffer {
  const { topic } = reading;
  const payload = payloadOf(reading);
  // All ASCII, and below 16,384 bytes, so the remaining length takes one or two bytes.
  const length = 2 + topic.length + 2 + payload.length;
  const header = length < 128 ? 2 : 3;
  const packet = Buffer.allocUnsafe(header + length);
  packet[0] = PUBLISH_QOS_1;
  packet[1] = header === 2 ? length : (length & 0x7f) | 0x80;
  if (header === 3) packet[2] = length >> 7;
  packet.writeUInt16BE(topic.length, header);
  topic.copy(packet, header + 2);
  packet.writeUInt16BE(packetId, header + 2 + topic.length);
  packet.write(payload, header + 4 + topic.length, 'latin1');
  return packet;
}
