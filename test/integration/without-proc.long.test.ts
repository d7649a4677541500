import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, ROOT, run, TestMesh } from '../support/mesh.ts';

const HIDE = 'mount -t tmpfs none /proc && mount -t tmpfs none /sys';
const canHide = spawnSync('unshare', ['--mount', 'sh', '-c', HIDE]).status === 0;

/** Tries a folder's lock and a snapshot's, reports the outcome, and holds them until its input ends. */
const LOCKER = `
import { hasLock, lockDirectory } from './core/base/files/index.ts';
import { VirtualClock } from './core/base/time/index.ts';
import { withLock } from './server/backup/snapshots/lock.ts';
import { folderTarget } from './server/backup/snapshots/target.ts';
const [, folder, aheadMs] = process.argv;
const isLive = hasLock(folder, { isLive: true });
const data = await lockDirectory(folder).then(() => 'taken', ({ code }) => code);
const report = (snapshot) => new Promise(() => console.log(JSON.stringify({ isLive, data, snapshot })));
const clock = new VirtualClock(Date.now() + Number(aheadMs));
withLock(folderTarget(folder), clock, () => report('taken')).catch(({ code }) => report(code));
process.stdin.resume();`;

describe.skipIf(!canHide)('without /proc and /sys (needs a mount namespace)', () => {
  let folder: string;
  let node: string;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-no-proc-'));
    node = join(folder, 'node');
    // Without /proc, the dynamic linker cannot find a shared libnode by itself.
    const command = `LD_ORIGIN_PATH="${dirname(process.execPath)}" exec "${process.execPath}" "$@"`;
    writeFileSync(node, `#!/bin/sh\nexec unshare --mount sh -c '${HIDE} && ${command}' sh "$@"`, { mode: 0o755 });
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it.each([
    { holderHasProc: false, otherHasProc: false },
    { holderHasProc: false, otherHasProc: true },
    { holderHasProc: true, otherHasProc: false },
  ])('respects locks until their holder dies: %o', async ({ holderHasProc, otherHasProc }) => {
    const locked = mkdtempSync(join(folder, 'locked-'));
    const lock = async (hasProc: boolean, aheadMs = 0) => {
      const args = ['--input-type=module', '--eval', LOCKER, locked, String(aheadMs)];
      const child = spawn(hasProc ? process.execPath : node, args, { cwd: ROOT, stdio: ['pipe', 'pipe', 'inherit'] });
      onTestFinished(() => void child.kill());
      return { child, ...JSON.parse(String(await once(child.stdout, 'data'))) };
    };
    const { child } = await lock(holderHasProc);
    expect(await lock(otherHasProc)).toMatchObject({ isLive: true, data: 'DATA_LOCKED', snapshot: 'DATA_LOCKED' });
    child.kill('SIGKILL');
    await once(child, 'exit');
    expect(await lock(otherHasProc)).toMatchObject({ isLive: false, data: 'taken', snapshot: 'taken' });
    // A snapshot's lock that nobody renewed for an hour may have a reused pid.
    expect(await lock(holderHasProc, 3_600_000)).toMatchObject({ data: 'DATA_LOCKED', snapshot: 'taken' });
  });

  it('runs the demo, `sim` and `sub`, in a folder too deep for a socket path [full]', async () => {
    const deep = join(folder, 'deep'.repeat(25));
    mkdirSync(deep);
    const mesh = Object.assign(await TestMesh.prepare(deep), { node });
    onTestFinished(() => mesh.destroy());
    await mesh.up();
    const cli = async (line: string): Promise<string> => {
      const { code, stdout, stderr } = await run(node, [ENTRY, ...line.split(' '), '--data', mesh.dataDir]);
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    };
    expect(await cli('sub mesh/v1/home/this-machine/state --count 1 --json')).toContain('disk');
    expect(await cli('sub mesh/v1/home/gateway-1/health --count 1 --json')).toMatch(/rssBytes\W+[1-9]/);
    expect(JSON.parse(await cli('sim --devices 2 --duration-s 6 --json')).received.readings).toBeGreaterThan(0);
    const statement = `SELECT count("tq") FROM "reading" WHERE "device" = 'demo-cold'`;
    await eventually(async () => expect(await queryStore(mesh.endpoints, statement)).toHaveLength(1));
    await eventually(() => mesh.cli('status'));
    expect(statSync(join(mesh.dataDir, 'shim/readings.sock')).isSocket()).toBe(true);
    expect(await mesh.interrupt()).toBe(0);
    expect(mesh.stderr).not.toContain('restarting');
  });
});
