import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { connectAsync } from 'mqtt';
import { expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { packApp } from '../../../core/device/apps/index.ts';
import { chunkHash, signRelease, siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import { callDevice } from '../../../core/device/calls/index.ts';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { cleanup, OPERATOR, SITE, SITE_KEY } from '../../broker/support/harness.ts';
import { UpdatingSite } from '../../gateway/devices/rollouts/updating-site.ts';
import { eventually } from '../../support/eventually.ts';
import { freePorts } from '../../support/free-port.ts';
import { withSnapshot } from '../../support/startup-snapshot.ts';

/** Its valve is a file, which keeps its state as a relay does. */
const GREENHOUSE = `import { writeFileSync } from 'node:fs';
import { defineDevice } from 'lattice-mesh';
import probe from 'probe';
export default defineDevice({
  metrics: { water: { unit: 'L', kind: 'counter' }, level: { label: 'Level' } },
  settings: { intervalMs: 200, litres: 6 },
  start({ settings }) {
    console.log('started with', settings.litres);
    return {
      read: () => ({ water: settings.litres, level: probe() }),
      switches: { valve: (isOn: boolean) => writeFileSync('valve', String(isOn)) },
      methods: { twice: ({ n }) => 2 * n, crash: () => process.kill(process.pid, 'SIGKILL') },
      onSettings({ litres }) { if (litres < 0) throw new Error('Too little.'); },
    };
  },
});`;
const FILES = {
  'main.ts': GREENHOUSE,
  'node_modules/probe/index.js': "require('lattice-mesh'); module.exports = () => 7;",
};
const BROKEN = `export default { metrics: { other: {} }, start: () => ({ read() {
  throw new Error('No bus');
} }) };`;

/** A site, and the shim's bundle in a process of its own. */
async function startPi(args: string[] = []) {
  const [site, bundle] = await Promise.all([UpdatingSite.start(1), bundleShim()]);
  const cwd = join(site.data, 'pi');
  const write = async (path: string, text: string) => {
    await mkdir(dirname(join(cwd, path)), { recursive: true });
    await writeFile(join(cwd, path), text);
    return { path, source: join(cwd, path) };
  };
  await write('shim.mjs', bundle);
  for (const [path, text] of Object.entries(FILES)) await write(path, text);
  const url = `/devices/${SITE}/pi`;
  const client = await connectAsync(site.broker, { ...OPERATOR, resubscribe: false });
  cleanup(() => client.endAsync(true));
  const connection = {
    clock: systemClock,
    listen: (topics, hear) => client.on('message', hear).subscribeAsync(topics, { qos: 1 }),
    publish: (topic, payload) => client.publishAsync(topic, payload, { qos: 1 }),
  };
  let shim: ChildProcess | undefined;
  const pi = {
    site,
    write,
    output: '',
    async start(change = {}) {
      const config = {
        device: 'pi',
        site: SITE,
        brokers: [site.broker],
        siteKey: SITE_KEY,
        dataDir: 'data',
        sysfsRoot: cwd,
        intervalMs: 200,
        updates: { stayMs: 200, withinMs: 60_000 },
        time: { mode: 'system' },
        commands: { tank: { run: 'date +level=%s%3N', intervalMs: 200 } },
      };
      await write('shim.yaml', JSON.stringify({ ...config, ...change }));
      pi.output = '';
      shim = spawn(process.execPath, ['shim.mjs', '--config=shim.yaml', ...args], { cwd, env: withSnapshot() });
      for (const stream of [shim.stdout, shim.stderr]) stream?.on('data', (text) => (pi.output += text));
    },
    async end(signal: NodeJS.Signals) {
      if (shim?.kill(signal)) await once(shim, 'exit');
    },
    async deploy(name: string, version: number, files: Record<string, string>, key = SITE_KEY) {
      const sources = await Promise.all(Object.entries(files).map((file) => write(...file)));
      await packApp(sources[0]?.path, sources, join(cwd, 'archive'));
      const bytes = await readFile(join(cwd, 'archive'));
      await site.ask(`/artifacts/chunks/${chunkHash(bytes)}`, bytes, 'PUT');
      const manifest = { name: `_app.${name}`, version, sizeBytes: bytes.length };
      await eventually(() =>
        site.ask('/artifacts/releases', signRelease(manifest, [chunkHash(bytes)], siteArtifactKey(key))),
      );
      return site.begin({ name: `_app.${name}`, devices: [`${SITE}/pi`] });
    },
    has: (expected: object) => eventually(async () => expect(await site.ask(url)).toMatchObject(expected)),
    reports: (reported: object) =>
      eventually(async () => expect(await site.ask(`${url}/shadow`)).toMatchObject({ state: { reported } })),
    entry: () => site.ask(url),
    set: (desired: object) => site.ask(`${url}/shadow`, { state: { desired } }),
    call: (method: string, params = {}) =>
      callDevice(connection, { site: SITE, device: 'pi', id: randomUUID(), method, params, timeoutMs: 10_000 }),
    valve: () => readFile(join(cwd, 'data/app/home/valve'), 'utf8'),
  };
  cleanup(() => pi.end('SIGTERM'));
  return pi;
}
const OPEN = { output: 'valve', value: true };

it('runs a deployed program, rolls back a broken one, and removes it', async () => {
  const pi = await startPi();
  await pi.start();
  await pi.has({ meta: { runsApps: true }, metrics: { tank_status: 'ok' } });
  // It starts slowly, so that the rollout would end during its last restart if the shim reported that early.
  const slow = `${GREENHOUSE}\nawait new Promise((resolve) => setTimeout(resolve, 2_000));`;
  const first = await pi.deploy('greenhouse', 1, { ...FILES, 'main.ts': slow });
  expect(await pi.site.ended(first.id)).toMatchObject({ phase: 'done' });
  await pi.reports({ litres: 6, appUpdate: { name: '_app.greenhouse', state: 'done', restarted: { version: 1 } } });
  await pi.has({
    metrics: { water: 6, level_2: 7, valve: false, app_status: 'ok' },
    meta: {
      outputs: ['valve'],
      inputs: ['tank_status', 'app_status'],
      metrics: { water: { unit: 'L' }, level_2: { label: 'Level' } },
    },
  });
  expect(await pi.call('twice', { n: 2 })).toBe(4);
  expect(JSON.stringify(await pi.call('logs'))).toContain('started with 6');
  await pi.set({ litres: -1 });
  await pi.reports({ litres: 6, refused: [{ setting: 'litres', reason: 'Too little.' }] });
  await pi.set({ litres: 9 });
  await pi.call('gpio', OPEN);
  await pi.has({ metrics: { water: 9, valve: true } });

  const second = await pi.deploy('broken', 2, { 'broken.ts': BROKEN });
  const failure = 'failed at broken.ts:2: No bus.';
  await pi.has({ metrics: { app_status: `The program ${failure}`, other: null, water: null, valve: null } });
  expect(await pi.valve()).toBe('false');
  const { level } = (await pi.entry()).metrics;
  expect(await pi.site.ended(second.id)).toMatchObject({ phase: 'halted' });
  const reason = `The release was started 3 times and never became healthy. It ${failure}`;
  await pi.reports({ litres: 9, appUpdate: { name: '_app.broken', state: 'returned', reason } });
  await pi.has({ metrics: { water: 9, app_status: 'ok', tank_status: 'ok' } });
  expect((await pi.entry()).metrics.level).toBeGreaterThan(level);

  await pi.call('gpio', OPEN);
  const third = await pi.deploy('none', 3, {});
  expect(await pi.site.ended(third.id)).toMatchObject({ phase: 'done' });
  await pi.has({ metrics: { water: null, valve: null }, meta: { inputs: ['tank_status'] } });
  expect(await pi.valve()).toBe('false');
  await expect(pi.call('twice')).rejects.toMatchObject({ code: 'DEVICE_METHOD_UNKNOWN' });
  expect(pi.output.match(/shim started/g)).toHaveLength(1);
});

it('fails a removal that leaves a switch on, until the operator or a program has turned it off [full]', async () => {
  const pi = await startPi();
  const sticky = {
    ...FILES,
    'main.ts': GREENHOUSE.replace("writeFileSync('valve'", "writeFileSync('../../../bus/valve'"),
  };
  const warning = 'Switches may still be on: valve. Turn them off, then call confirmOff.';
  const warns = () => pi.has({ metrics: { app_status: warning }, meta: { inputs: ['tank_status', 'app_status'] } });
  const stickThenDeploy = async (version: number, files: Record<string, string>) => {
    const { source } = await pi.write('bus/valve', '');
    expect(await pi.site.ended((await pi.deploy('sticky', version, sticky)).id)).toMatchObject({ phase: 'done' });
    await pi.has({ metrics: { app_status: 'ok' } });
    await pi.call('gpio', OPEN);
    await rm(dirname(source), { recursive: true });
    const { id } = await pi.deploy('next', version + 1, files);
    expect(await pi.site.ended(id)).toMatchObject({ phase: 'halted', failures: [{ reason: warning }] });
    await warns();
  };
  await pi.start();
  await pi.has({ meta: { runsApps: true } });
  await stickThenDeploy(1, {});
  await pi.end('SIGTERM');
  await pi.start();
  await eventually(() => expect(pi.output).toContain(warning));
  await warns();

  await stickThenDeploy(3, {
    'n.ts': 'export default { metrics: { n: {} }, start: () => ({ read: () => ({ n: 1 }) }) };',
  });
  await pi.call('confirmOff');
  await pi.has({ metrics: { app_status: 'ok' } });
  await eventually(async () =>
    expect(JSON.stringify(await pi.site.ask(`/devices/${SITE}/pi/shadow`))).not.toContain(warning),
  );
});

it('says why a trial does not pass, and ends it for a newer program [full]', async () => {
  const pi = await startPi();
  await pi.start({ updates: { stayMs: 200, withinMs: 600_000 } });
  await pi.has({ meta: { runsApps: true } });
  await pi.deploy('nan', 1, {
    'n.ts': 'export default { metrics: { n: {} }, start: () => ({ read: () => ({ n: NaN }) }) };',
  });
  await pi.has({ metrics: { n: null, app_status: 'Waiting for a reading.' } });
  await eventually(() => expect(pi.output).toContain('read only null or NaN'));
  const { id } = await pi.deploy('greenhouse', 2, FILES);
  expect(await pi.site.ended(id)).toMatchObject({ phase: 'done', failures: [] });
  await pi.has({ metrics: { water: 6, app_status: 'ok' } });
});

it('refuses a program that it does not trust, and resumes a trial after the shim is killed', async () => {
  const pi = await startPi();
  await pi.start({ updates: { stayMs: 50_000, withinMs: 60_000 } });
  await pi.has({ meta: { runsApps: true } });
  await pi.site.ended((await pi.deploy('foreign', 1, FILES, 'another site key, which is not trusted')).id);
  await pi.reports({ appUpdate: { version: 1, state: 'refused', code: 'ARTIFACT_UNTRUSTED' } });
  expect(pi.output).not.toContain('started with');

  await pi.deploy('greenhouse', 2, FILES);
  await pi.reports({ litres: 6, appUpdate: { version: 2, state: 'trial' } });
  await pi.has({ metrics: { app_status: 'ok' } });
  await pi.call('gpio', OPEN);
  await pi.end('SIGKILL');
  await eventually(async () => expect(await pi.valve()).toBe('false'));
  await pi.start();
  await pi.reports({ appUpdate: { name: '_app.greenhouse', version: 2, state: 'done', restarted: { version: 2 } } });

  await pi.set({ litres: 3 });
  await pi.reports({ litres: 3 });
  await pi.end('SIGTERM');
  await pi.write('data/app/program.json', '');
  await pi.start({ brokers: [`mqtt://127.0.0.1:${(await freePorts(1))[0]}`], discovery: false });
  await eventually(() => expect(pi.output).toContain('started with 3'));
});

it('runs a local program, and turns its switch off after it is killed [full]', async () => {
  const pi = await startPi(['--app=main.ts']);
  await pi.start();
  await pi.has({ meta: { runsApps: false }, metrics: { app_status: 'ok' } });
  await pi.call('gpio', OPEN);
  expect(await pi.valve()).toBe('true');
  await expect(pi.call('crash')).rejects.toThrow('The program is not running.');
  await pi.has({ metrics: { app_status: 'The program ended with SIGKILL.', water: null, valve: false } });
  expect(await pi.valve()).toBe('false');

  await pi.end('SIGTERM');
  await pi.start({ gpio: { outputs: { valve: 17 } } });
  await pi.has({ metrics: { app_status: expect.stringContaining('has a switch named valve, which the shim uses') } });
});

it('keeps the program through an update of the shim, which a failing program does not fail [full]', async () => {
  const pi = await startPi();
  await pi.start();
  await pi.has({ meta: { runsApps: true } });
  await pi.site.ended((await pi.deploy('greenhouse', 1, FILES)).id);
  await pi.deploy('broken', 2, { 'broken.ts': BROKEN });
  await pi.reports({ appUpdate: { version: 2, state: 'trial' } });
  await pi.site.put(1, Buffer.from(await bundleShim()));
  expect(await pi.site.ended((await pi.site.begin({})).id)).toMatchObject({ phase: 'done' });
  await pi.reports({ update: { version: 1, state: 'done' }, appUpdate: { version: 2, state: 'returned' } });
  await pi.has({ metrics: { water: 6, app_status: 'ok' } });
  // Those values may be from before the shim's last restart, and its rollout does not wait for the program.
  expect(await eventually(() => pi.call('twice', { n: 2 }))).toBe(4);
});

it('passes the trial of a program on a Pi that publishes once an hour [full]', async () => {
  const pi = await startPi();
  await pi.start({ updates: { stayMs: 200, withinMs: 30_000 } });
  await pi.has({ meta: { runsApps: true } });
  await pi.set({ publishIntervalMs: 3_600_000 });
  await pi.reports({ publishIntervalMs: 3_600_000 });
  const { id } = await pi.deploy('greenhouse', 1, FILES);
  expect(await pi.site.ended(id)).toMatchObject({ phase: 'done', failures: [] });
});
