import * as fc from 'fast-check';
import { generate, type IPublishPacket, type Packet } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { PublishScanner } from '../../../../core/net/mqtt/publish-scanner.ts';
import { cases } from '../../../support/tier.ts';

const publish: fc.Arbitrary<IPublishPacket> = fc.record({
  cmd: fc.constant('publish' as const),
  topic: fc.constantFrom('mesh/v1/home/d1/state', 'mesh/v1/home/d2/state', '$shard/7/é'),
  payload: fc.oneof(fc.string(), fc.string({ minLength: 150, maxLength: 300 })),
  qos: fc.constantFrom(0, 1, 2),
  dup: fc.constant(false),
  retain: fc.boolean(),
  messageId: fc.integer({ min: 1, max: 65_535 }),
});
const others: fc.Arbitrary<Packet> = fc.constantFrom(
  { cmd: 'pingresp' },
  { cmd: 'puback', messageId: 7 },
  { cmd: 'suback', messageId: 300, granted: [1, 128] },
);

describe('PublishScanner', () => {
  it('extracts PUBLISH of QoS 0 and 1, and passes the rest through, however the bytes are split', async () => {
    const packets = fc.array(fc.oneof(publish, others), { maxLength: 12 });
    const property = fc.property(packets, fc.array(fc.integer({ min: 1, max: 90 })), (sent, cuts) => {
      const taken: unknown[] = [];
      const scanner = new PublishScanner((topic, payload, packetId) => taken.push([topic, String(payload), packetId]));
      const bytes = Buffer.concat(sent.map((packet) => generate(packet)));
      const left: Buffer[] = [];
      let at = 0;
      for (const length of [...cuts, bytes.length]) {
        const chunk = bytes.subarray(at, at + length);
        if (chunk.length > 0) left.push(...scanner.feed(Buffer.from(chunk)));
        at += length;
      }
      const isOurs = (packet: Packet): packet is IPublishPacket => packet.cmd === 'publish' && packet.qos < 2;
      expect(taken).toEqual(
        sent.filter(isOurs).map(({ topic, payload, qos, messageId }) => [topic, payload, qos === 0 ? 0 : messageId]),
      );
      const rest = sent.filter((packet) => !isOurs(packet)).map((packet) => generate(packet));
      expect(Buffer.concat(left)).toEqual(Buffer.concat(rest));
    });
    await fc.assert(property, { numRuns: cases(1_000) });
  });

  it('passes an invalid length through to the downstream reader', () => {
    const scanner = new PublishScanner(() => {});
    const bytes = Buffer.from([0x30, 0xff, 0xff, 0xff, 0xff, 0x01]);
    expect(scanner.feed(bytes)).toEqual([bytes]);
  });
});
