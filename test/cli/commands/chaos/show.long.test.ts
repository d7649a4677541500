import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { tempFolder } from '../../../store/servers.ts';
import { freePortBase } from '../../../support/free-port.ts';
import { ENTRY, lattice } from '../../../support/mesh.ts';
import { firstOf } from '../../../support/tier.ts';

async function prepare(name: string) {
  const { path, remove } = tempFolder();
  onTestFinished(remove);
  const args = ['chaos', '--show', name, '--temp-dir', path, '--port-base', `${await freePortBase()}`];
  const expectNothingLeft = (): void => {
    expect(readdirSync(path)).toEqual([]);
    expect(spawnSync('sh', ['-c', 'cat /proc/*/cmdline'], { encoding: 'utf8' }).stdout).not.toContain(path);
  };
  return { args, expectNothingLeft };
}

test("--json distinguishes the nodes' reports from the drill's actions [full]", async () => {
  const { args, expectNothingLeft } = await prepare('repair');
  const { code, stdout, stderr } = await lattice(...args, '--json');
  expect(code, stderr).toBe(0);
  const atMs = expect.any(Number);
  expect(JSON.parse(stdout)).toMatchObject({
    show: 'repair',
    ok: true,
    events: expect.arrayContaining([
      { atMs, text: 'publish 100 readings' },
      { atMs, node: 'gateway-1', text: expect.stringContaining('100 points copied') },
    ]),
  });
  expectNothingLeft();
});

test.each(firstOf(['start broker-1', 'restart the store']))(
  'Ctrl-C at "%s" leaves no process or file',
  async (step) => {
    const { args, expectNothingLeft } = await prepare('buffering');
    const child = spawn(process.execPath, [ENTRY, ...args]);
    createInterface(child.stdout).on('line', (line) => line.includes(step) && child.kill('SIGINT'));
    expect(await once(child, 'close')).toEqual([130, null]);
    expectNothingLeft();
  },
);

test.each(['nothing', 'election --model', 'election --faults 3'])('--show %s is a usage error', async (line) => {
  expect(await lattice('chaos', '--show', ...line.split(' '))).toMatchObject({ code: 2 });
});
