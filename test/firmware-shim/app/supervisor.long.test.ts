import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { systemRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { packApp } from '../../../core/device/apps/index.ts';
import { chunkHash, signRelease, siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import { openApp } from '../../../firmware-shim/app/index.ts';
import { SensorNames } from '../../../firmware-shim/sensor-names.ts';
import { STABLE_MS } from '../../../firmware-shim/updates/index.ts';
import { eventually } from '../../support/eventually.ts';
import { firstOf } from '../../support/tier.ts';

const KEY = siteArtifactKey('a site key for the supervisor test');
/** It needs the file `usb`, as a real one needs its adapter. */
const METER = `import { readFileSync } from 'node:fs';
export default { metrics: { n: {} }, settings: { intervalMs: 50 }, start: () => ({
  read: () => ({ n: Number(readFileSync('usb')) }), switches: { valve() {} },
}) };`;

/** A Pi whose confirmed program is METER. It waits 50 ms after a failure, and `runLong` ends ten minutes of running. */
async function openPi() {
  const dataDir = await mkdtemp(join(tmpdir(), 'lattice-supervisor-'));
  const path = (name: string) => join(dataDir, 'app', name);
  for (const folder of ['home', 'releases/a']) await mkdir(path(folder), { recursive: true });
  const pack = (text: string, to: string) =>
    packApp('main.mjs', [{ path: 'main.mjs', source: path('home/usb'), text }], to);
  await writeFile(path('home/usb'), '1');
  await pack(METER, path('releases/a/program.mjs'));
  await writeFile(path('releases/state.json'), JSON.stringify({ runs: 'a', slots: { a: 1 }, provenVersion: 1 }));
  const pi = { path, pack, values: {}, failures: 0, app: undefined, runLong: () => {}, start };
  const clock = {
    monotonicMs: () => systemClock.monotonicMs(),
    wallMs: () => systemClock.wallMs(),
    setTimer(delayMs, callback) {
      if (delayMs === STABLE_MS) pi.runLong = callback;
      return systemClock.setTimer(delayMs === 10_000 ? 50 : delayMs, callback);
    },
  };
  const log = pino({ level: 'silent' });
  async function start() {
    await pi.app?.stop();
    pi.app = await openApp(
      { dataDir, device: 'pi', brokers: [], serial: {}, commands: {}, modbus: {}, updates: {} },
      {
        clock,
        log,
        names: await SensorNames.open(join(dataDir, 'names.json'), () => {}),
        async record(values) {
          if (values.n === null) pi.failures++;
          Object.assign(pi.values, values);
        },
        updates: {
          clock,
          log,
          account: { releaseKeys: [KEY.publicKey] },
          random: systemRandom(),
          acknowledged: () => 0,
          onChange() {},
        },
        meta: {},
        uplink: { account: {}, link: { publish() {} }, timestamps: { nowMs() {} } },
        calls: { outputs: [], offer() {} },
        shadow: { report() {}, linkUp() {} },
        intervalMs() {},
        otherSettings: [],
      },
    );
    pi.app.start();
  }
  onTestFinished(async () => {
    await pi.app?.stop();
    await rm(dataDir, { recursive: true });
  });
  return pi;
}

async function runningPi() {
  const pi = await openPi();
  await pi.start();
  await eventually(() => expect(pi.values).toMatchObject({ n: 1, valve: false, app_status: 'ok' }));
  return pi;
}

it('rolls back a confirmed program that fails before it has run for ten minutes [full]', async () => {
  const pi = await runningPi();
  await rm(pi.path('home/usb'));
  await eventually(() => expect(pi.app.reported()).toMatchObject({ appUpdate: { state: 'returned' } }));
});

it('keeps a program that has run for ten minutes, whose hardware is late after a reboot', async () => {
  const pi = await runningPi();
  pi.runLong();
  await pi.app.stop();
  await rm(pi.path('home/usb'));
  await pi.start();
  await eventually(() => expect(pi.failures).toBeGreaterThan(3));
  await writeFile(pi.path('home/usb'), '2');
  await eventually(() => expect(pi.values).toMatchObject({ n: 2, app_status: 'ok' }));
});

it('downloads the next program while the present one keeps failing [full]', async () => {
  const pi = await runningPi();
  await pi.pack(
    'export default { metrics: { fixed: {} }, start: () => ({ read: () => ({ fixed: 1 }) }) };',
    pi.path('next'),
  );
  const bytes = await readFile(pi.path('next'));
  const release = signRelease({ name: '_app.next', version: 2, sizeBytes: bytes.length }, [chunkHash(bytes)], KEY);
  // A slow link: the chunk takes longer than a run of the program.
  const gateway = createServer(async ({ url }, response) => {
    if (url.includes('releases')) return response.end(JSON.stringify(release));
    const { failures } = pi;
    await eventually(() => expect(pi.failures).toBeGreaterThan(failures + 1)).catch(() => {});
    response.end(bytes);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void gateway.close());
  await once(gateway, 'listening');
  pi.runLong();
  await rm(pi.path('home/usb'));
  await pi.app.apply({ app: ['_app.next@2', `http://127.0.0.1:${gateway.address().port}`] });
  await eventually(() => expect(pi.values).toMatchObject({ fixed: 1 }));
  expect(pi.app.reported()).toMatchObject({ appUpdate: { version: 2, state: 'trial' } });
});

it('does not show the last state of a switch whose program is lost', async () => {
  const pi = await runningPi();
  await pi.app.stop();
  // The site's state after a power cut that damaged the card.
  pi.values.valve = true;
  await rm(pi.path('releases/a'), { recursive: true });
  await pi.start();
  await eventually(() => expect(pi.values).toMatchObject({ n: null, valve: null }));
});

it.each(
  firstOf([
    ['is lost', 'releases/a'],
    ['cannot start', 'program/main.mjs'],
  ]),
)('warns of a switch whose program %s after the shim was killed, but not after a clean stop', async (_case, path) => {
  const pi = await runningPi();
  const whileRunning = await readFile(pi.path('state.json'));
  pi.runLong();
  await pi.app.stop();
  await rm(pi.path(path), { recursive: true });
  await pi.start();
  await eventually(() => expect(pi.values.app_status).not.toBe('ok'));
  await pi.app.stop();
  expect(pi.values.app_status).not.toContain('may still be on');
  await writeFile(pi.path('state.json'), whileRunning);
  await pi.start();
  await eventually(() => expect(pi.values.app_status).toContain('Switches may still be on: valve.'));
});

it('stops while its first program is being selected', async () => {
  const pi = await openPi();
  await rm(pi.path(''), { recursive: true });
  await pi.start();
  const applied = pi.app.apply({ app: ['keep'] });
  await pi.app.stop();
  expect(await applied).toEqual([]);
});
