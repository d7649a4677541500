import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { readSecrets } from '../../core/site/local-mesh/index.ts';
import { LogRing } from '../../firmware-shim/commands/index.ts';
import { shimConfigSchema } from '../../firmware-shim/config.ts';
import { startShim } from '../../firmware-shim/shim.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { ENTRY, lattice } from '../support/mesh.ts';

const SITE = `profiles:
  - name: hive
    devices: [hive-*]
    metrics:
      honey: { formula: weight - 12 }
    shadow: { frames: 10 }
    program: programs/hive.ts
secrets:
  - { profile: hive, name: API_KEY, value: { fromFile: key.txt } }
`;
const PROGRAM = `import { writeFileSync } from 'node:fs';
export default {
  metrics: { weight: {}, frameCount: {}, keyLength: {} },
  settings: { intervalMs: 300, frames: 1 },
  secrets: ['API_KEY'],
  start({ isSimulated, secrets, settings }) {
    const keyLength = secrets.API_KEY.length;
    if (!isSimulated) {
      writeFileSync('key', secrets.API_KEY);
      console.log('calling with', secrets.API_KEY, secrets, JSON.stringify(secrets), String(new URLSearchParams(secrets)));
    }
    return { read: () => ({ weight: 40, frameCount: settings.frames, keyLength }) };
  },
};
`;

it('sets up an empty site from one folder, whose later devices get their profile, program and secret', async () => {
  const node = await TestNode.start();
  const folder = mkdtempSync(join(tmpdir(), 'lattice-declared-'));
  onTestFinished(() => node.destroy().finally(() => rmSync(folder, { recursive: true })));
  mkdirSync(join(folder, 'programs'));
  const write = (path: string, text: string) => writeFileSync(join(folder, path), text);
  write('site.yaml', SITE);
  write('programs/hive.ts', PROGRAM);
  write('key.txt', 'sesame-1\n');
  const apply = (...flags: string[]) => lattice('apply', folder, ...flags, '--data', node.dataDir);
  const has = (device: string, values: object) =>
    eventually(
      async () => expect(await node.json(`device show ${device}`)).toMatchObject({ metrics: values }),
      90_000,
      250,
    );

  expect((await apply('--dry-run')).stdout).toContain('+ profiles hive');
  expect(await node.json('artifact ls')).toEqual([]);
  expect(await apply()).toMatchObject({ code: 0, stdout: expect.not.stringContaining('sesame') });
  expect(await apply()).toMatchObject({ code: 0, stdout: 'The site matches the file.\n', stderr: '' });
  expect(await node.json('artifact ls')).toHaveLength(1);
  const exported = await node.cli('site export');
  expect(exported).toContain('program: programs/hive.ts\n');
  expect(exported).not.toContain('sesame');

  const args = ['sim', join(folder, 'programs/hive.ts'), '--devices', '2', '--data', node.dataDir];
  const sim = spawn(process.execPath, [ENTRY, ...args], { stdio: 'ignore' });
  const stopSim = async () => void (sim.kill() && (await once(sim, 'exit')));
  onTestFinished(stopSim);
  const ring = new LogRing();
  const startPi = async (port: number) => {
    const config = {
      device: 'hive-pi',
      siteKey: readSecrets(node.dataDir).siteKey,
      brokers: [`mqtt://127.0.0.1:${port}`],
      dataDir: join(folder, 'pi'),
      sysfsRoot: folder,
      intervalMs: 1_000,
      updates: { stayMs: 100 },
      discovery: false,
      time: { mode: 'system' },
    };
    const shim = await startShim(shimConfigSchema.parse(config), { log: pino({}, ring), restart: () => {} });
    onTestFinished(() => shim.stop());
    return shim;
  };
  const pi = await startPi(node.broker(0).port);
  const devices = ['hive-001', 'hive-002', 'hive-pi'];
  for (const device of devices) await has(device, { honey: 28, frameCount: 10, keyLength: 8 });
  await eventually(
    async () => expect(await node.json('rollout status')).toMatchObject([{ phase: 'done' }]),
    90_000,
    250,
  );

  write('key.txt', 'open "sesame\\\n');
  expect(await apply()).toMatchObject({ code: 0, stderr: '' });
  for (const device of devices) await has(device, { keyLength: 13 });
  expect(await node.json('deployment list')).toMatchObject([{ selector: 'profile hive', running: 1 }]);

  await pi.stop();
  await stopSim();
  await node.interrupt();
  const keyFile = join(folder, 'pi/app/home/key');
  rmSync(keyFile);
  await startPi(node.broker(0).port);
  await eventually(() => expect(readFileSync(keyFile, 'utf8')).toBe('open "sesame\\'));
  expect(ring.last(200).join()).toContain('calling with ***');
  expect(ring.last(200).join() + node.stderr).not.toContain('sesame');
});
