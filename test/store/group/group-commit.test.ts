import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { type StoreService, startStore } from '../../../store/index.ts';
import { freePort } from '../../support/free-port.ts';
import { askAll } from '../oracle/answers.ts';
import { ask, sendLines, storeConfig, tempFolder } from '../servers.ts';

/* A standalone store holds all the history. Two others join it, and later points are placed across the group. */
const folder = tempFolder();
let services: StoreService[] = [];
const deps = { clock: systemClock, log: pino({ level: 'silent' }) };

const linesFrom = (first: number): string =>
  Array.from({ length: 400 }, (_, n) => `m,device=d${n % 20} v=${first + n},s="${n % 3}" ${first + n}000000000`).join(
    '\n',
  );

beforeAll(async () => {
  const alone = await startStore(await storeConfig(join(folder.path, 's1')), deps);
  expect((await sendLines(alone.detail.url, 'lattice', linesFrom(0))).status).toBe(204);
  await alone.stop();
  const members: { name: string; url: string }[] = [];
  for (const name of ['s1', 's2', 's3']) members.push({ name, url: `http://127.0.0.1:${await freePort()}` });
  for (const { name, url } of members) {
    const changes = { listen: { port: Number(new URL(url).port) }, group: { name, members } };
    services.push(await startStore(await storeConfig(join(folder.path, name), changes), deps));
  }
  expect((await sendLines(services[1]?.detail.url as string, 'lattice', linesFrom(300))).status).toBe(204);
});
afterAll(async () => {
  await Promise.all(services.map((service) => service.stop()));
  services = [];
  folder.remove();
});

test('responses have both, each point once', async () => {
  const statements = [
    'SELECT count(v), min(v), max(v), median(v) FROM m',
    'SELECT count(v) FROM m GROUP BY device',
    'SELECT first(v), last(v) FROM m',
    'SELECT last(v) FROM m GROUP BY device LIMIT 1',
    "SELECT v, s FROM m WHERE device = 'd3' ORDER BY time DESC LIMIT 3",
  ];
  const answers = await Promise.all(services.map(({ detail }) => askAll(detail.url, 'lattice', statements)));
  expect(answers[1]).toEqual(answers[0]);
  expect(answers[2]).toEqual(answers[0]);
  const valuesOf = (at: number): unknown[] => {
    const { series } = (answers[0] as { series: { values: unknown[][] }[] }[])[at] ?? { series: [] };
    return series.map(({ values }) => values);
  };
  expect(valuesOf(0)).toEqual([[[0, 700, 0, 699, 349.5]]]);
  expect(valuesOf(1)).toEqual(Array.from({ length: 20 }, () => [[0, 35]]));
  expect(valuesOf(2)).toEqual([[[0, 0, 699]]]);
  // The newest points of d3 are at 683, 663 and 643.
  expect((valuesOf(4)[0] as number[][]).map(([, v]) => v)).toEqual([683, 663, 643]);
  const { text } = await ask(services[0]?.detail.url as string, { q: 'SHOW SERIES', db: 'lattice' });
  expect(JSON.parse(text).results[0].series[0].values).toHaveLength(20);
});
