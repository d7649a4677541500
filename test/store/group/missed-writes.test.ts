import { afterAll, beforeAll, expect, test } from 'vitest';
import { FaultyProxy } from '../../contract/proxy.ts';
import { eventually } from '../../support/eventually.ts';
import { freePorts } from '../../support/free-port.ts';
import { ask, sendLines, startEmbedded, type TestServer } from '../servers.ts';

const DEVICES = 40;
const linesAt = (timeNs: number): string =>
  Array.from({ length: DEVICES }, (_, n) => `reading,device=d${n} v=${n} ${timeNs}`).join('\n');

/** The proxy through which the other stores reach the second one. */
let way: FaultyProxy;
let urls: string[] = [];
let servers: TestServer[] = [];
beforeAll(async () => {
  const ports = await freePorts(3);
  urls = ports.map((port) => `http://127.0.0.1:${port}`);
  way = new FaultyProxy(urls[1] as string);
  await way.start();
  const members = urls.map((url, at) => ({ name: `s${at + 1}`, url: at === 1 ? way.url : url }));
  servers = await Promise.all(
    ports.map((port, at) => startEmbedded({ listen: { port }, group: { name: `s${at + 1}`, members } })),
  );
});
afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  await way?.stop();
});

async function countIn(at: number, more: Record<string, string> = {}): Promise<number> {
  const { text } = await ask(urls[at] as string, { q: 'SELECT count(v) FROM reading', db: 'lattice', ...more });
  return JSON.parse(text).results[0].series[0].values[0][1];
}

test('a store that was briefly down catches up before it is queried again', async () => {
  const write = (timeNs: number) => sendLines(urls[0] as string, 'lattice', linesAt(timeNs));
  expect((await write(1)).status).toBe(204);
  const share = await countIn(1, { own: 'true' });
  expect(share).toBeGreaterThan(0);
  await way.stop();
  // The first write detects the outage; the second already knows of it.
  for (const timeNs of [2, 3]) expect((await write(timeNs)).status).toBe(204);
  expect(await countIn(0)).toBe(3 * DEVICES);
  await way.start();
  const counts = new Set<number>();
  await eventually(async () => {
    counts.add(await countIn(0));
    expect(await countIn(1, { own: 'true' })).toBe(3 * share);
  });
  for (const at of urls.keys()) counts.add(await countIn(at));
  expect([...counts]).toEqual([3 * DEVICES]);
});
