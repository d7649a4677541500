import { expect, it } from 'vitest';
import { testSite } from '../feed/support.ts';

const READING = { boot: 'b', seq: 1, ts: 1_700_000_000_000, mode: 'eco' };

it.each([
  { name: 'duplicate messages', payloads: Array(200).fill(READING) },
  { name: 'duplicates in one message', payloads: [Array(200).fill(READING)] },
  { name: 'messages without readings', payloads: [READING, ...Array(200).fill({})] },
])('keeps no memory for $name', async ({ payloads }) => {
  const { origin, store, start } = testSite();
  store.isUp = false;
  origin.publish(payloads);
  const { buffer } = (await start()).readings;
  await buffer.waitBeyond(0);
  // Reading exactly one batch's span returns the cached batch itself.
  const read = () => buffer.recent.read({ from: 0, to: buffer.end }, 1e6)!.batch;
  const batch = read();
  expect(read()).toBe(batch);
  expect([buffer.end, batch.tsMs.length, batch.strings.length]).toEqual([1, 1, 2]);
  expect(batch.reading(0)).toMatchObject({ boot: 'b', seq: 1, tsMs: READING.ts });
});
