import { randomBytes } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { type Clock, systemClock } from '../../../../core/base/time/index.ts';
import { CHUNK_BYTES, chunkHash, type Release, signRelease } from '../../../../core/device/artifacts/index.ts';
import { encodeWanted, runningVersion, stepUpdate, Updater } from '../../../../core/device/updates/index.ts';
import { MemoryReleases } from '../../../../device-sim/updates/memory-releases.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePortBase } from '../../../support/free-port.ts';

const KEY = createSigningKey();
/** Timers run a hundred times faster. */
const QUICK: Clock = { ...systemClock, setTimer: (delayMs, callback) => systemClock.setTimer(delayMs / 100, callback) };

const servers: Server[] = [];
const updaters: Updater[] = [];
afterEach(async () => {
  for (const updater of updaters.splice(0)) await updater.stop();
  for (const server of servers.splice(0)) server.closeAllConnections();
});

/** A fake gateway that serves releases. `spoil` alters the chunks that it sends. */
async function gateway(spoil: (chunk: Buffer, at: number) => Buffer = (chunk) => chunk) {
  const releases = new Map<string, Release>();
  const chunks = new Map<string, Buffer>();
  const served = { chunks: 0 };
  const server = createServer((request, response) => {
    const [, , kind, ...rest] = (request.url ?? '').split('/');
    if (kind === undefined) response.end('{}');
    else if (kind === 'releases' && releases.has(rest.join('@')))
      response.end(JSON.stringify(releases.get(rest.join('@'))));
    else if (kind === 'chunks' && chunks.has(rest[0] as string)) {
      response.end(spoil(chunks.get(rest[0] as string) as Buffer, served.chunks++));
    } else response.writeHead(404).end();
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const put = (version: number, key = KEY, contents = randomBytes(2 * CHUNK_BYTES + 10)): void => {
    const parts = [0, 1, 2].map((at) => contents.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES));
    for (const part of parts) chunks.set(chunkHash(part), part);
    const manifest = { name: 'shim', version, sizeBytes: contents.length };
    releases.set(`shim@${version}`, signRelease(manifest, parts.map(chunkHash), key));
  };
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, put, served };
}

/** A device that restarts on request and is healthy when `isWell` returns true. */
async function device(isWell: () => boolean = () => true, hasBroker = () => true) {
  const store = new MemoryReleases();
  let updater: Updater;
  const start = async (): Promise<void> => {
    await store.save(stepUpdate(await store.load(), { type: 'started' }).state);
    let readings = 0;
    updater = await Updater.open({
      program: 'shim',
      trustedKeys: [KEY.publicKey],
      store,
      clock: QUICK,
      random: systemRandom(),
      device: 'pump',
      account: {},
      gate: { stayMs: 5, withinMs: 200 },
      acknowledged: () => (isWell() ? readings++ : 0),
      hasBroker: async () => hasBroker(),
      restart: () => void start(),
      onChange: () => {},
      onFault: () => {},
    });
    updaters.push(updater);
    updater.start();
    if (hasBroker()) updater.linkUp();
  };
  await start();
  return {
    store,
    desire: (version: number, ...from: string[]) =>
      updater.desire(encodeWanted({ name: 'shim', version, attempt: 1, from })),
    reported: () => updater.reported(),
    version: async () => runningVersion(await store.load()),
  };
}

it('downloads a release intact, although one gateway sends damaged chunks, and reports the desired state', async () => {
  const [broken, well] = [await gateway(({ length }) => Buffer.alloc(length)), await gateway()];
  const contents = randomBytes(2 * CHUNK_BYTES + 10);
  for (const one of [broken, well]) one.put(1, KEY, contents);
  const one = await device();
  expect(one.desire(1, broken.url, well.url)).toEqual([]);
  await eventually(() => expect(one.reported()['update']).toMatchObject({ version: 1, state: 'done' }));
  one.desire(1, broken.url, well.url);
  expect(one.reported()['release']).toEqual(['shim@1', broken.url, well.url]);
  expect(well.served.chunks).toBeGreaterThanOrEqual(3);
});

it('refuses a release that is damaged everywhere, one of an unknown key, and an older one', async () => {
  const broken = await gateway((chunk) => Buffer.concat([chunk, Buffer.of(1)]));
  const well = await gateway();
  broken.put(2);
  well.put(3, createSigningKey());
  for (const version of [1, 4]) well.put(version);
  const one = await device();
  const isRefused = async (version: number, url: string, code: string) => {
    one.desire(version, url);
    await eventually(() => expect(one.reported()['update']).toMatchObject({ version, state: 'refused', code }));
  };
  await isRefused(2, broken.url, 'ARTIFACT_INVALID');
  await isRefused(3, well.url, 'ARTIFACT_UNTRUSTED');
  expect(await one.version()).toBe(0);
  one.desire(4, well.url);
  await eventually(() => expect(one.reported()['update']).toMatchObject({ version: 4, state: 'done' }));
  await isRefused(1, well.url, 'ARTIFACT_OUTDATED');
  expect(await one.version()).toBe(4);
});

it('rolls back when the new release is unhealthy, and reports why', async () => {
  const from = await gateway();
  for (const version of [1, 2]) from.put(version);
  let isWell = true;
  const one = await device(() => isWell);
  one.desire(1, from.url);
  await eventually(() => expect(one.reported()['update']).toMatchObject({ version: 1, state: 'done' }));
  isWell = false;
  one.desire(2, from.url);
  const reason = 'No reading was acknowledged within 0 s.';
  await eventually(() =>
    expect(one.reported()['update']).toMatchObject({ version: 2, state: 'returned', code: 'UPDATE_UNHEALTHY', reason }),
  );
  expect(await one.version()).toBe(1);
});

it('tries a release again whose trial had no broker', async () => {
  const from = await gateway();
  from.put(1);
  let hasBroker = false;
  const one = await device(undefined, () => hasBroker);
  one.desire(1, from.url);
  await eventually(() => expect(updaters).toHaveLength(3));
  expect(await one.store.load()).toMatchObject({ runs: undefined, failed: undefined });
  hasBroker = true;
  one.desire(1, from.url);
  await eventually(() => expect(one.reported()['update']).toMatchObject({ version: 1, state: 'done' }));
});

it('ends the trial of a healthy release though saving that fails at first', async () => {
  const from = await gateway();
  from.put(1);
  const one = await device();
  const save = one.store.save.bind(one.store);
  let refusals = 0;
  one.store.save = (state) => {
    const isWell = state.runs !== undefined && state.trial === undefined;
    return isWell && refusals++ === 0 ? Promise.reject(new Error('ENOSPC')) : save(state);
  };
  one.desire(1, from.url);
  await eventually(() => expect(one.reported()['update']).toMatchObject({ version: 1, state: 'done' }));
  expect(refusals).toBeGreaterThan(1);
});

it('stops fetching when told to keep its running release', async () => {
  const from = await gateway();
  const one = await device();
  one.desire(5, from.url);
  await eventually(() => expect(one.reported()['update']).toMatchObject({ version: 5, state: 'fetching' }));
  updaters.at(-1)?.desire(['keep']);
  from.put(5);
  expect(one.reported()).toEqual({ release: ['keep'], update: null });
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(await one.version()).toBe(0);
});

it('refuses an untrusted release although one download address is unreachable', async () => {
  const reachable = await gateway();
  reachable.put(1, createSigningKey());
  const one = await device();
  one.desire(1, `http://127.0.0.1:${await freePortBase()}`, reachable.url);
  await eventually(() =>
    expect(one.reported()['update']).toMatchObject({ state: 'refused', code: 'ARTIFACT_UNTRUSTED' }),
  );
});
