import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { entryOf, fingerprint, MANIFEST } from '../../bin/launcher/entry.js';
import { eventually } from '../support/eventually.ts';

const SIGNALS = new URL('../../bin/launcher/signals.js', import.meta.url);

/** Runs a program after the launcher's set-up, and waits for it to start. */
async function launch(program: string, env: NodeJS.ProcessEnv = {}) {
  const code = `const signals = await import('${SIGNALS}'); signals.dieWithParent(); signals.dropDuplicateSignals();
    ${program}; console.log('ready'); process.stdin.resume();`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code], { env });
  onTestFinished(() => void child.kill('SIGKILL'));
  let stdout = '';
  child.stdout.on('data', (chunk) => (stdout += chunk));
  const ended = once(child, 'close').then(([code, signal]) => ({ code, signal, stdout }));
  const printed = () => once(child.stdout, 'data');
  await printed();
  return { child, ended, printed };
}

describe('signals', () => {
  test.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)('%s ends a process that has no listener', async (signal) => {
    const { child, ended } = await launch('');
    child.kill(signal);
    expect(await ended).toMatchObject({ signal });
  });

  test('a process ends once the given process is not its parent', async () => {
    const { ended } = await launch('', { LATTICE_LAUNCHER_PID: '0' });
    expect(await ended).toMatchObject({ signal: 'SIGKILL' });
  });

  test.each(['on', 'once'])('Ctrl-C reaches a process.%s listener once', async (listen) => {
    // Freeze timers, so that the window for ignoring duplicate signals cannot expire. SIGUSR2 arrives after the duplicate.
    const { child, ended, printed } = await launch(`globalThis.setTimeout = () => ({ unref() {} });
      process.${listen}('SIGINT', () => console.log('stop'));
      process.on('SIGUSR2', () => setImmediate(() => process.exit(3)))`);
    child.kill('SIGINT');
    await printed();
    // Send the second SIGINT that npm would forward.
    child.kill('SIGINT');
    child.kill('SIGUSR2');
    expect(await ended).toMatchObject({ code: 3, stdout: 'ready\nstop\n' });
  });

  test('a later Ctrl-C is delivered', async () => {
    const { child } = await launch(`let times = 0; process.on('SIGINT', () => ++times > 1 && process.exit(5))`);
    await eventually(() => expect(child.kill('SIGINT')).toBe(false), 20_000, 500);
    expect(child.exitCode).toBe(5);
  });
});

test('a checkout runs its build only while the sources are unchanged', () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice launcher-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string): string => {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    return path;
  };
  const built = write('dist/lattice.js', '');
  expect(entryOf(folder)).toBe(built);
  const source = write('lattice.ts', '');
  expect(entryOf(folder)).toBe(source);
  const file = write('core/a.ts', 'a');
  for (const change of [() => write('core/a.ts', 'b'), () => write('core/b.ts', ''), () => rmSync(file)]) {
    for (const path of [file, dirname(file)]) utimesSync(path, 0, 0);
    write(MANIFEST, JSON.stringify({ core: fingerprint(dirname(file)), 'core/a.ts': fingerprint(file) }));
    expect(entryOf(folder)).toBe(built);
    change();
    expect(entryOf(folder)).toBe(source);
  }
});
