import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { readSecrets } from '../../../../core/site/local-mesh/index.ts';
import { LogRing } from '../../../../firmware-shim/commands/index.ts';
import { shimConfigSchema } from '../../../../firmware-shim/config.ts';
import { startShim } from '../../../../firmware-shim/shim.ts';
import { eventually } from '../../../support/eventually.ts';
import { lattice, TestMesh } from '../../../support/mesh.ts';

it('reports a refusal and a broken program, then deploys the fix and shows its output', async () => {
  const site = Object.assign(await TestMesh.prepare(), { command: 'serve' });
  onTestFinished(() => site.destroy());
  await site.up();
  const run = (command: string) => lattice(...command.split(' '), '--data', site.dataDir);
  for (const [device, updates] of [
    ['gh-1', { stayMs: 100 }],
    ['off-1', undefined],
  ]) {
    const [ring, dataDir] = [new LogRing(), join(site.dataDir, device)];
    const config = {
      device,

      siteKey: readSecrets(site.dataDir).siteKey,
      brokers: [`mqtt://127.0.0.1:${site.broker(0).port}`],
      dataDir,
      sysfsRoot: site.dataDir,
      intervalMs: 200,
      updates,
    };
    const shim = await startShim(shimConfigSchema.parse({ ...config, discovery: false, time: { mode: 'system' } }), {
      log: pino({}, ring),
      recentLog: (lines) => ring.last(lines),
      restart: () => {},
    });
    onTestFinished(() => shim.stop());
    await eventually(async () => expect(await site.cli(`device show ${device} --json`)).toContain('lattice-shim'));
  }
  const deploy = async (name: string, start: string, device = 'gh-*') => {
    const file = join(site.dataDir, `${name}.ts`);
    await writeFile(
      file,
      `export default { metrics: { n: {} }, start() { ${start}; return { read: () => ({ n: 1 }) }; } };`,
    );
    return run(`deploy ${file} --device ${device}`);
  };
  const halted = async () => (await run('status')).stdout.match(/ROLLOUT_HALTED/g)?.length ?? 0;

  expect(await deploy('fan', '', 'off-1')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('off-1: Updates are off'),
  });
  expect(await deploy('fan', 'throw new Error("no bus")')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/gh-1: .*fan.ts:1: no bus/),
  });
  expect(await run('artifact rm _app.fan@1')).toMatchObject({ code: 0 });
  await eventually(async () => expect(await halted()).toBe(1));

  const fixed = await deploy('pump', 'console.error("\\x1b[2Jready")');
  expect(fixed).toMatchObject({ code: 0, stdout: expect.stringMatching(/^pump-3: pump@3 done/) });
  await eventually(async () => expect(await halted()).toBe(0));
  expect(await run('device logs gh-1')).toMatchObject({
    stderr: '',
    stdout: expect.stringContaining('WARN  program \\u001b[2Jready\n'),
  });

  // As after a restore, a device has a version that the site has never published.
  await run('pub mesh/v1/home/old/shadow/update {"state":{"reported":{"appUpdate":{"version":40,"state":"done"}}}}');
  await eventually(async () => expect((await run('shadow get old --json')).stdout).toContain('appUpdate'));
  expect((await deploy('pump', '', 'off-1')).stdout).toContain('pump@41');
});
