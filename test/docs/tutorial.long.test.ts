import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { exportDatabase } from '../../store/engine/index.ts';
import { openHere } from '../store/engine/engine-support.ts';
import { eventually } from '../support/eventually.ts';
import { freePortBase } from '../support/free-port.ts';
import { ENTRY, ROOT, run } from '../support/mesh.ts';
import { shortLivedNode } from '../support/startup-snapshot.ts';

/**
 * The tutorial's `sh` code blocks, each with the output that the text promises after it. The installation commands are not in an `sh`
 * block, so they are not run.
 */
const STEPS = [
  ...readFileSync(join(ROOT, 'docs/tutorial.md'), 'utf8').matchAll(
    /```sh\n(.*?)\n```\n\n(?:You should see `(.*?)`)?/gs,
  ),
].map(([, script = '', promised = '']) => ({ lines: script.split(/\n(?! |done)/), promised }));

it('leads from an empty folder to a sensor, an alert, a fan and a backup', async () => {
  const home = mkdtempSync(join(tmpdir(), 'lattice-tutorial-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  mkdirSync(join(home, '.local/bin'), { recursive: true });
  const launcher = `#!/bin/sh\nexec '${[...shortLivedNode(), ENTRY].join("' '")}' "$@"\n`;
  writeFileSync(join(home, '.local/bin/lattice'), launcher, { mode: 0o755 });
  const options = {
    cwd: home,
    env: { PATH: process.env['PATH'], HOME: home, NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] },
  };
  const steps = [...STEPS];
  const next = () => steps.shift() ?? expect.unreachable('the page has fewer steps');
  const preamble = next().lines;
  const shellArgs = (lines: string[]): string[] => ['-ec', [...preamble, ...lines].join('\n')];

  async function type(lines: string[]): Promise<string> {
    const { code, stdout, stderr } = await run('sh', shellArgs(lines), undefined, options);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  }

  /** Runs the tutorial's next code block, and repeats its last command until the output has the documented text and matches `pattern`. */
  async function follow(pattern: RegExp): Promise<void> {
    const { lines, promised } = next();
    await type(lines.slice(0, -1));
    const check = async (): Promise<void> => {
      const output = await type(lines.slice(-1));
      expect(output).toContain(promised);
      expect(output).toMatch(pattern);
    };
    await eventually(check);
  }

  /** Runs the tutorial's next code block, and leaves its last command running. Resolves with a function that returns the output so far. */
  async function openTerminal(more = ''): Promise<() => string> {
    const { lines, promised } = next();
    await type(lines.slice(0, -1));
    const shell = spawn('sh', shellArgs([lines.at(-1) + more]), { ...options, detached: true });
    const closed = once(shell, 'close');
    onTestFinished(async () => {
      if (shell.exitCode === null) process.kill(-(shell.pid as number), 'SIGKILL');
      await closed;
    });
    const chunks: Buffer[] = [];
    for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => chunks.push(chunk));
    await eventually(() => expect(chunks.join('')).toContain(promised));
    return () => chunks.join('');
  }

  await openTerminal(` --port-base ${await freePortBase()}`);
  await follow(/Password/);
  await follow(/temperature +24\.5/);
  await follow(/too-hot +greenhouse +firing/);
  await follow(/greenhouse +ok /);
  await follow(/MqttUser fan/);
  const plug = await openTerminal();
  await follow(/fan:relay +on +on /);
  expect(plug()).toContain('Fan ON');
  await follow(/fan:relay +off +off /);
  expect(plug()).toMatch(/Fan ON.*Fan OFF/s);
  await follow(/1 alert rule/);
  await follow(/Balanced/);
  expect(steps).toEqual([]);

  const backups = join(home, 'site/greenhouse-backups');
  expect(await type([`lattice restore ${backups} --data ${join(home, 'copy')}`])).toMatch(/1 alert rule/);
  const engine = await openHere(join(home, 'copy/store'));
  let points = '';
  for (const database of engine.databases()) for await (const text of exportDatabase(database)) points += text;
  await engine.close();
  expect(points).toMatch(/^reading,device=greenhouse.*temperature=24\.5/m);
});
