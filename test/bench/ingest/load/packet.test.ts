import { type IPublishPacket, parser } from 'mqtt-packet';
import { expect, it } from 'vitest';
import { parseReading } from '../../../../core/protocol/index.ts';
import { publishPacket } from './packet.ts';

it('is a PUBLISH packet with a reading that a gateway takes', () => {
  const found: IPublishPacket[] = [];
  const parse = parser();
  parse.on('packet', (packet) => found.push(packet as IPublishPacket));
  const due = { boot: 'b1', seq: 1, tsMs: 1_763_800_000_000 };
  const topic = 'mesh/v1/home/bench-0001/state';
  for (const nth of [0, 12_345]) parse.parse(publishPacket({ ...due, topic: Buffer.from(topic), nth }, 513 + nth));
  expect(found.map(({ topic: of, qos, messageId }) => [of, qos, messageId])).toEqual([
    [topic, 1, 513],
    [topic, 1, 12_858],
  ]);
  const reading = parseReading(found[1]?.payload as Buffer, due.tsMs);
  expect(reading).toMatchObject({ ...due, timeQuality: 'sync' });
  expect(Object.keys(reading.metrics)).toEqual(['temperature', 'humidity', 'battery']);
});

it('encodes a plain reading without ts, boot or seq', () => {
  const found: IPublishPacket[] = [];
  const parse = parser().on('packet', (packet) => found.push(packet as IPublishPacket));
  parse.parse(publishPacket({ topic: Buffer.from('t'), boot: undefined, seq: 7, tsMs: 99, nth: 0 }, 1));
  expect(JSON.parse(String(found[0]?.payload))).toEqual({ n: 7, due: 99, temperature: 15, humidity: 40, battery: 3 });
});
