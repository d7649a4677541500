import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { exportEvents, type Source } from '../../../core/history/index.ts';
import { deviceId } from '../../../core/protocol/index.ts';
import { collect } from './collect.ts';

const ID = deviceId('Kühl raum');
const source: Source = {
  hasRollups: false,
  devices: async () => [ID, 'other'],
  fields: async () => new Map([['temperature', true]]),
  firstMs: async () => 1,
  lastPositiveMs: async () => undefined,
  async *rows() {
    yield [[1, -18.2]];
  },
};

test.each(['Kühl raum', ID, 'Kuhl*'])('an export finds a device as %s', async (name) => {
  const site = { source, timeZone: 'UTC', nowMs: 2, describe: () => ({}) };
  const events = await collect(exportEvents({ device: [name] }, site));
  expect(events.flatMap((event) => (event.type === 'rows' ? event.rows : []))).toEqual([
    [1, ID, 'temperature', -18.2, '°C'],
  ]);
});

function meterExport(gapMs: number) {
  async function* rows(): ReturnType<Source['rows']> {
    yield [
      [0, 100],
      [gapMs, 200],
    ];
  }
  const site = { source: { ...source, rows }, timeZone: 'UTC', nowMs: gapMs, describe: () => ({}) };
  return exportEvents({ device: ['other'], every: '1s', counter: true }, site);
}

/** Calls `onTurn` in each turn of the event loop until `work` is done. */
async function eachTurn(work: Promise<unknown>, onTurn: () => void): Promise<void> {
  for (let isDone = false; !isDone; onTurn()) isDone = await Promise.race([work.then(() => true), setImmediate(false)]);
}

test('seconds between readings that are two years apart are refused before the first row', async () => {
  const read = async (): Promise<void> => {
    for await (const event of meterExport(730 * 86_400_000))
      if (event.type === 'rows') expect(event.rows.length).toBe(0);
  };
  await expect(read()).rejects.toMatchObject({ code: 'QUERY_LIMIT' });
});

test('concurrent exports compute one page between them in each turn of the event loop', async () => {
  let rows = 0;
  const totals: number[] = [];
  const read = async (): Promise<void> => {
    for await (const event of meterExport(3_000_000)) if (event.type === 'rows') rows += event.rows.length;
  };
  await eachTurn(Promise.all([read(), read(), read()]), () => totals.push(rows));
  expect(rows).toBe(9_000);
  expect(totals[0]).toBeLessThanOrEqual(1_500);
  expect(Math.max(...totals.slice(1).map((total, at) => total - totals[at]!))).toBe(500);
});

test('many patterns are matched against many devices in several turns', async () => {
  const names = Array.from({ length: 300 }, (_, nth) => `device-${nth}`);
  const site = { source: { ...source, devices: async () => names }, timeZone: 'UTC', nowMs: 2, describe: () => ({}) };
  let turns = 0;
  await eachTurn(exportEvents({ device: names.map((name) => `*${name}`) }, site).next(), () => turns++);
  expect(turns).toBeGreaterThan(5);
});
