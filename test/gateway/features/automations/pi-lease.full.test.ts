import { expect, it, onTestFinished } from 'vitest';
import { sitePi } from '../../../firmware-shim/setup/site-pi.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestMesh } from '../../../support/mesh.ts';

it("turns a Pi's pump off when the site freezes, and when the shim was killed", async () => {
  const node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
  onTestFinished(() => node.destroy());
  await node.up();
  const pi = await sitePi(node, 'pi', { gpio: { outputs: { pump: { line: 17 } } } });
  onTestFinished(() => pi.destroy());
  const becomes = (value: number) =>
    eventually(
      async () => expect((await pi.gpio.log()).findLast((line) => line.includes('='))).toBe(`17=${value}`),
      10_000,
    );
  async function frozen(work: () => Promise<unknown>): Promise<void> {
    process.kill(node.pid, 'SIGSTOP');
    await work().finally(() => process.kill(node.pid, 'SIGCONT'));
  }

  await eventually(() => node.cli('automation add water --between 00:00-24:00 --switch pi:pump --max-run 4s'));
  await becomes(1);
  await frozen(() => becomes(0));

  await node.cli('automation remove water');
  await node.cli('device switch pi:pump on --for 1h');
  await becomes(1);
  await frozen(async () => {
    await pi.stop('SIGKILL');
    const started = pi.start();
    await becomes(0);
    process.kill(node.pid, 'SIGCONT');
    await started;
  });
});
