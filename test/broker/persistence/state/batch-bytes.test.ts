import { expect, it } from 'vitest';
import { type BatchRecord, decodeBatch, encodeBatch } from '../../../../broker/persistence/state/batch.ts';

const BATCH: BatchRecord = {
  kind: 'batch',
  stampMs: 1_700_000_000_000.5,
  link: { peer: 'b2', incarnation: 'é1', position: 2 ** 40, previous: -1 },
  messages: [
    { topic: 'a', payload: Buffer.alloc(0), qos: 0, retain: false },
    {
      topic: 'küche/🌡',
      payload: Buffer.from([0, 255]),
      qos: 2,
      retain: true,
      stampMs: 12.25,
      stampBroker: 'b1',
      sequence: 7,
      isForShareOnly: true,
      shares: [
        { filter: '$share/g/#', broker: 'b1', clientId: 'c' },
        { filter: '$share/h/+', broker: 'b3' },
      ],
    },
  ],
};
const HEX =
  '034278bcfe568008000102623203c3a9314270000000000000bff000000000000000000161000000007e000b6bc3bc636865' +
  '2ff09f8ca10000000200ff4028800000000000026231401c0000000000000002000a2473686172652f672f23026231010001' +
  '63000a2473686172652f682f2b02623300';

it('writes and reads the journal batch bytes of version 0.1.0', () => {
  expect(encodeBatch(BATCH).toString('hex')).toBe(HEX);
  expect(decodeBatch(Buffer.from(HEX, 'hex'))).toEqual(BATCH);
});
