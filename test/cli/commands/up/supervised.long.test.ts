import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Supervised } from '../../../../cli/commands/up/supervised.ts';
import { eventually } from '../../../support/eventually.ts';
import { isRunning } from '../../../support/mesh.ts';

const HOST = new URL('../../../../core/base/process/index.ts', import.meta.url).href;

let directory: string;
let supervised: Supervised;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-supervised-'));
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await supervised.stop(1_000);
  rmSync(directory, { recursive: true, force: true });
});

/** A real child process that runs `body` as its service. */
function child(body: string, options: { execPath?: string; after?: Promise<void> } = {}): Supervised {
  const entry = join(directory, 'entry.ts');
  writeFileSync(entry, `import { hostService } from '${HOST}';\n${body}`);
  return new Supervised({ name: 'it', args: [], entry, logPath: join(directory, 'it.log'), ...options });
}

const WELL = `
const alive = setInterval(() => {}, 1000);
console.log('hello');
process.exitCode = await hostService(async () => ({ detail: { answer: 42 }, stop: async () => clearInterval(alive) }));
process.disconnect?.();
`;

describe('Supervised', () => {
  it('exits without starting its service if stopped while it waits for a dependency', async () => {
    const body = `process.on('exit', () => console.log('exit'));
      setImmediate(() => console.log('waiting'));
      await hostService(async () => console.log('started'));`;
    supervised = child(body, { after: new Promise(() => {}) });
    const log = () => readFileSync(join(directory, 'it.log'), 'utf8');
    const ended = expect(supervised.start()).rejects.toThrow('exited with code 0');
    await eventually(() => expect(log()).toBe('waiting\n'));
    process.kill(supervised.pid as number, 'SIGTERM');
    await ended;
    await eventually(() => expect(log()).toBe('waiting\nexit\n'));
  });

  it('returns the ready message of the process, and keeps its output', async () => {
    supervised = child(WELL);
    expect(await supervised.start()).toEqual({ answer: 42 });
    await eventually(() => expect(readFileSync(join(directory, 'it.log'), 'utf8')).toContain('hello'));
  });

  it.each([
    ['', true],
    ['--max-semi-space-size=8', false],
  ])('with NODE_OPTIONS "%s", limits the heap: %s', async (options, isLimited) => {
    vi.stubEnv('NODE_OPTIONS', options);
    supervised = child(WELL.replace('42', '/semi-space/.test(process.execArgv)'));
    expect(await supervised.start()).toEqual({ answer: isLimited });
  });

  it('counts no hold as a crash, and restarts nothing after stop()', async () => {
    supervised = child(WELL);
    await supervised.start();
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      const { pid } = supervised;
      supervised.hold(signal);
      await supervised.release();
      expect([isRunning(pid!), isRunning(supervised.pid!), supervised.restarts]).toEqual([false, true, 0]);
    }
    supervised.hold('SIGKILL');
    await supervised.stop(1_000);
    await supervised.release();
    expect(supervised.pid).toBeUndefined();
  });

  it('restarts a process that was killed', async () => {
    supervised = child(WELL);
    await supervised.start();
    const { pid } = supervised;
    const reasons: string[] = [];
    supervised.on('restarting', (reason) => reasons.push(reason));
    const readyAgain = new Promise((resolve) => supervised.once('ready', resolve));
    process.kill(pid as number, 'SIGKILL');
    await readyAgain;
    expect(supervised.pid).not.toBe(pid);
    expect(reasons).toEqual(['was killed by SIGKILL']);
  });

  it('propagates the coded error of a process that cannot start', async () => {
    const errors = new URL('../../../../core/base/errors/index.ts', import.meta.url).href;
    supervised = child(
      `import { LatticeError } from '${errors}';\nawait hostService(async () => { throw new LatticeError('PORT_TAKEN', 'Port 1 is taken.'); });`,
    );
    await expect(supervised.start()).rejects.toMatchObject({ code: 'PORT_TAKEN', message: 'it: Port 1 is taken.' });
  });

  it('stops a process gracefully, and kills one that does not exit', async () => {
    supervised = child(WELL);
    await supervised.start();
    const { pid } = supervised;
    await supervised.stop(5_000);
    expect(isRunning(pid as number)).toBe(false);

    supervised = child(
      `process.on('SIGTERM', () => {}); setInterval(() => {}, 1000);\nprocess.send?.({ type: 'ready', detail: {} });`,
    );
    await supervised.start();
    const stubborn = supervised.pid as number;
    await supervised.stop(200);
    expect(isRunning(stubborn)).toBe(false);
  });

  it('keeps retrying when a restart fails, and can be stopped meanwhile', async () => {
    const execPath = join(directory, 'node');
    symlinkSync(process.execPath, execPath);
    supervised = child(WELL, { execPath });
    await supervised.start();
    const reasons: string[] = [];
    supervised.on('restarting', (reason) => reasons.push(reason));
    rmSync(execPath);
    process.kill(supervised.pid as number, 'SIGKILL');
    await eventually(() =>
      expect(reasons).toEqual(['was killed by SIGKILL', expect.stringMatching(/started.*ENOENT/)]),
    );
    expect(supervised.pid).toBeUndefined();
    const readyAgain = new Promise((resolve) => supervised.once('ready', resolve));
    symlinkSync(process.execPath, execPath);
    await readyAgain;

    rmSync(execPath);
    process.kill(supervised.pid as number, 'SIGKILL');
    await eventually(() => expect(supervised.pid).toBeUndefined());
    await supervised.stop(500);
    expect(supervised.pid).toBeUndefined();
  });

  it('reports why it cannot be started at all', async () => {
    supervised = child(WELL, { execPath: join(directory, 'no-node') });
    await expect(supervised.start()).rejects.toThrow(/could not be started.*ENOENT/);
    // An oversized argument makes spawn throw synchronously.
    supervised = new Supervised({ name: 'it', args: ['x'.repeat(10_000_000)], entry: 'x', logPath: '/dev/null' });
    await expect(supervised.start()).rejects.toThrow(/could not be started.*E2BIG/);
  });
});
