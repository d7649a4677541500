import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { runAsUser } from '../support/installed-package.ts';
import { ROOT } from '../support/mesh.ts';

const USER_TEST = `
import { connect, history, subscribe } from 'lattice-mesh';
import { startSite } from 'lattice-mesh/testing';
import { expect, onTestFinished, test } from 'vitest';
import greenhouse from './greenhouse.ts';

test('simulates, switches and connects the greenhouse', { timeout: 120_000 }, async () => {
  const site = await startSite();
  onTestFinished(() => site.stop());
  const run = (line: string, ...rest: string[]) => site.run(...line.split(' '), ...rest);
  const stored = async (device: string) => (await history({ ...site.login, devices: [device], from: '3d' })).rows;
  const simulate = 'sim greenhouse.ts --seed 1 --history 2d --duration-s';

  await run(simulate, '1');
  const first = await stored('greenhouse-001');
  expect(first.length).toBeGreaterThanOrEqual(2 * 1_440);
  const driest = Number(first.at(-1)?.values['moisture']);
  expect(driest).toBeLessThan(Number(first[0]?.values['moisture']) - 1.5);

  // Only the history is wet enough for this rule.
  await run('alert add wet --device greenhouse-* --when', 'moisture > ' + (driest + 1.5));
  const readings = await subscribe<{ moisture: number; water: number; valve: boolean }>(site.login);
  onTestFinished(() => readings.close());
  const next = readings[Symbol.asyncIterator]();
  const until = async (name: string, isFound: (values: { water: number; valve: boolean }) => boolean) => {
    for (;;) {
      const { device, values } = (await next.next()).value;
      if (device === name && isFound(values)) return values;
    }
  };
  run(simulate, '120').catch(() => {});
  expect((await until('greenhouse-sim-001', () => true)).moisture).toBeCloseTo(driest, -0.5);
  const values = (rows: typeof first) => rows.slice(0, 2 * 1_440).map((row) => row.values);
  expect(values(await stored('greenhouse-sim-001'))).toEqual(values(first));
  expect((await run('alert list')).stdout).not.toMatch(/firing|pending/i);

  await run('shadow set greenhouse-sim-001 intervalMs 200');
  await run('automation add water --device greenhouse-sim-001 --switch greenhouse-sim-001 --when', 'moisture < 70');
  await until('greenhouse-sim-001', ({ water, valve }) => water > 0 && Boolean(valve));

  const device = await connect(greenhouse, { ...(await site.addDevice('bed')), isSimulated: true, settings: { intervalMs: 200 } });
  onTestFinished(async () => void (await device.close()));
  await until('bed', () => true);
  await run('device switch bed on');
  await until('bed', ({ water }) => water > 0);
});`;

/** Follows docs/writing-a-device.md with the package that is installed in `project`, on the user's Node.js. */
export function describeOwnDevice(project: string): void {
  const folder = join(project, 'own device');
  const lattice = (...args: string[]) => runAsUser(folder, join(project, 'node_modules/.bin/lattice'), ...args);

  describe('a device from the manual', () => {
    beforeAll(() => {
      mkdirSync(join(folder, 'node_modules'), { recursive: true });
      for (const name of ['vitest', '@types'])
        symlinkSync(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name));
      const manual = readFileSync(join(ROOT, 'docs/writing-a-device.md'), 'utf8');
      for (const [, source, name] of manual.matchAll(/```ts\n(\/\/ (\w+\.ts).*?)```/gs))
        writeFileSync(join(folder, name!), source!);
      const compilerOptions = {
        module: 'nodenext',
        strict: true,
        noEmit: true,
        allowImportingTsExtensions: true,
        resolveJsonModule: true,
        skipLibCheck: true,
        types: ['node'],
      };
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
      writeFileSync(join(folder, 'package.json'), '{"type":"module"}');
      writeFileSync(join(folder, 'greenhouse.json'), '{"url":"mqtt://127.0.0.1:1"}');
      writeFileSync(join(folder, 'greenhouse.test.ts'), USER_TEST);
    });

    test('passes tsc, as the example of --init does, and runs without a build or a site', async () => {
      await lattice('sim', '--init', 'example.ts');
      await expect(lattice('sim', '--init')).rejects.toThrow('greenhouse.ts was not written: it exists');
      const tsc = runAsUser(folder, process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc'));
      expect(await tsc.catch((error) => error)).toEqual({ stdout: '', stderr: '' });
      const dry = (file: string) => lattice('sim', file, '--dry-run', '--readings', '1');
      expect(await dry('example.ts')).toEqual({ stdout: expect.stringContaining('example-001/state'), stderr: '' });
      expect(JSON.parse((await dry('meter.ts')).stdout)).toMatchObject({
        topic: 'meters/meter-001/up',
        encoding: 'base64',
      });
      writeFileSync(
        join(folder, 'bad.mts'),
        "import { defineDevice } from 'lattice-mesh';\ndefineDevice({ metric: {} });",
      );
      await expect(dry('bad.mts')).rejects.toThrow(/own device\/bad\.mts:2: /);
    });

    test('has the same history for the same seed, is switched by an automation, and runs in a test [full]', async () => {
      const { stdout } = await runAsUser(
        folder,
        process.execPath,
        'node_modules/vitest/vitest.mjs',
        'run',
        '--reporter=tap-flat',
      ).catch((error) => error);
      expect(stdout).toMatch(/^ok 1 .*simulates, switches and connects/m);
    });
  });
}
