import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished, vi } from 'vitest';
import { backupsText } from '../../../cli/commands/backup/schedule.ts';
import { encryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { repeat, type Timer, VirtualClock } from '../../../core/base/time/index.ts';
import { DEMO_HISTORY_MARK } from '../../../core/site/local-mesh/index.ts';
import { withMigratedReads } from '../../../gateway/cluster/bootstrap/migrated-kv.ts';
import { monthOfReadings, ScheduledBackups } from '../../../gateway/jobs/backups/index.ts';
import { cronSchedule } from '../../../gateway/jobs/scheduler/index.ts';
import { nodeFile } from '../../../server/folder.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { TestDisk } from '../../support/in-process/disk.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

const HOUR_MS = 3_600_000;
const KEYS = { siteKey: 'k'.repeat(32) };
const until = (check: () => unknown) => vi.waitFor(check, { interval: 2, timeout: 15_000 });

async function bench() {
  const clock = new VirtualClock(Date.UTC(2026, 0, 1));
  const group = new MemoryCoordinator(new MemoryStore(new VirtualClock()));
  const [meshDir, folder] = [await scratchFolder(), await scratchFolder()];
  const disk = {
    isFull: false,
    onWrite() {},
    args: [] as string[],
    writers: [] as string[],
    logged: [] as string[],
    expressions: [] as string[],
  };
  const start = (gateway: string, keys: SiteKeyRing = KEYS): ScheduledBackups => {
    const backups = new ScheduledBackups({
      site: 'home',
      gateway,
      host: 'pi',
      timeZone: () => 'Europe/Berlin',
      meshDir,
      group: withMigratedReads(group),
      clock,
      random: seededRandom(1),
      log: pino({ level: 'error' }, { write: (line) => disk.logged.push(line) }),
      keys,
      needsCopy: async () => true,
      async write(args) {
        disk.onWrite();
        disk.args = args;
        disk.writers.push(gateway);
        if (args[0] !== '--snapshot') writeFileSync(args[0]!, 'backup');
        if (disk.isFull) throw new Error('no space left');
        return { bytes: 6, keep: 30 };
      },
      schedule(expression) {
        disk.expressions.push(expression);
        let timer: Timer | undefined;
        return {
          nextMs: () => clock.wallMs() + HOUR_MS,
          start(onDue) {
            timer = repeat(clock, HOUR_MS, onDue);
          },
          stop: () => timer?.cancel(),
        };
      },
    });
    void backups.start();
    onTestFinished(() => backups.stop());
    return backups;
  };
  /** Advances to the next timer, and waits for the run that it starts. */
  const run = async (backups: ScheduledBackups, afterMs: number): Promise<void> => {
    const before = await backups.view();
    await until(() => expect(clock.nextDueMs()).toBe(clock.monotonicMs() + afterMs));
    clock.advance(afterMs);
    await until(async () => expect(await backups.view()).not.toEqual(before));
  };
  const files = (): string[] =>
    readdirSync(folder)
      .map((name) => name.replace(/^lattice-home-\w+-/, ''))
      .sort();
  return { clock, group, meshDir, folder, disk, start, run, files };
}

function failure(text: string) {
  const cause = expect.stringContaining(text);
  return { code: 'BACKUP_FAILED', reason: cause, subject: {}, values: { aspect: 'backup-failed', cause } };
}

it("follows the site's time zone, without putting off a backup that is due", async () => {
  const { clock, folder, start } = await bench();
  const own = start('g1');
  await own.change({ folder });
  await start('g2').setTimeZone('Asia/Tokyo');
  expect((await own.view()).backups).toMatchObject({ gateway: 'g1', timeZone: 'Asia/Tokyo', dueMs: clock.wallMs() });
});

it('backs up on the chosen gateway, and rotates only its own files after a success', async () => {
  const { folder, disk, start, run, files } = await bench();
  const [own, other] = [start('g1'), start('g2')];
  writeFileSync(join(folder, 'lattice-home-other-20200101T000000Z.backup'), '');
  writeFileSync(join(folder, 'notes.backup'), '');
  await own.change({ schedule: '3:30', folder, kind: 'files' });
  expect(disk.expressions[0]).toBe('30 3 * * *');
  await run(own, 0);
  expect((await other.change({ keep: 2 })).backups).toMatchObject({ gateway: 'g1', folder, schedule: '3:30' });
  await run(own, HOUR_MS);
  const two = ['20200101T000000Z.backup', '20260101T000000Z.backup', '20260101T010000Z.backup'];
  expect(files()).toEqual([...two, 'notes.backup']);

  disk.isFull = true;
  await run(own, HOUR_MS);
  await run(own, 10_000);
  expect(files()).toEqual([...two, 'incomplete.backup', 'notes.backup']);
  expect(own.problems).toEqual([failure('no space left')]);
  disk.isFull = false;
  await run(own, 20_000);
  expect(files()).toEqual([two[0], two[2], '20260101T020030Z.backup', 'notes.backup']);
  await until(() => expect(own.problems).toEqual([]));
  expect(new Set(disk.writers)).toEqual(new Set(['g1']));
});

it("keeps a failed command's code and warnings in the log and `lattice backups`, not in the problem", async () => {
  const { folder, disk, start, run } = await bench();
  const [own, output] = [start('g1'), 'A warning. DISK_FULL: No space.'];
  disk.onWrite = () => {
    throw new LatticeError('BACKUP_FAILED', 'No space.', { facts: { values: { output } } });
  };
  await own.change({ folder, kind: 'files' });
  await run(own, 0);
  const view = await own.view();
  expect([view.problem, view.backups?.error]).toEqual([expect.stringMatching(/^[^_]*No space\.$/), output]);
  expect(backupsText(view)).toContain(`Details   ${output}`);
  expect(disk.logged.map((line) => JSON.parse(line))).toMatchObject([{ msg: 'backup failed', reason: output }]);
});

it('deletes only the surplus backups when a new one does not fit', async () => {
  const { folder, start, run, files } = await bench();
  const own = start('g1');
  await own.change({ folder, kind: 'files' });
  await run(own, 0);
  await run(own, HOUR_MS);
  await own.change({ keep: 1 });
  const disk = new TestDisk(folder);
  disk.fill(100 * 1024 * 1024);
  await run(own, HOUR_MS).finally(() => disk.detach());
  expect(files()).toEqual(['20260101T010000Z.backup']);
  expect(own.problems).toEqual([failure('too little space')]);
});

it('reports an overdue backup elsewhere, and makes it up after a restart', async () => {
  const { clock, folder, start, run, files } = await bench();
  const [own, other] = [start('g1'), start('g2')];
  await own.change({ folder, kind: 'files' });
  await run(own, 0);
  await own.stop();
  clock.advance(2 * HOUR_MS);
  await until(() => expect(other.problems[0]?.reason).toMatch(/on g1 \(pi\) is 60 minutes overdue/));
  await run(start('g1'), 10_000);
  expect(files()).toHaveLength(2);
  await until(() => expect(other.problems).toEqual([]));
});

it('fails while its folder is missing, until it is turned off', async () => {
  const { folder, start, run } = await bench();
  const backups = start('g1');
  await backups.change({ folder });
  rmSync(folder, { recursive: true });
  await run(backups, 0);
  expect((await backups.view()).problem).toMatch(/does not exist/);
  expect((await backups.change({ schedule: 'off' })).problem).toBeUndefined();
});

it.for([undefined, 3])("takes a chosen folder's own retention, unless given one (%s)", async (keep) => {
  const { folder, disk, start, run } = await bench();
  const own = start('g1');
  await own.change({ folder, keep });
  await run(own, 0);
  expect(disk.args.includes('--keep')).toBe(keep !== undefined);
  expect((await own.view()).backups?.keep).toBe(keep ?? 30);
});

it('refuses a bad schedule or folder, and changes nothing', async () => {
  const { folder, meshDir, start } = await bench();
  const backups = start('g1');
  mkdirSync(join(meshDir, 'store'));
  symlinkSync(join(meshDir, 'store'), join(folder, 'link'));
  for (const schedule of ['often', '25:00', '', '0 0 30 2 *'])
    await expect(backups.change({ schedule, folder }), schedule).rejects.toThrow(/schedule must be/);
  for (const bad of ['relative', join(folder, 'new'), meshDir, join(folder, 'link')])
    await expect(backups.change({ folder: bad })).rejects.toThrow(/Cannot use the folder/);
  expect(await backups.view()).toEqual({ asksForCopy: true, lacksCopy: true });
});

it('names the systemd setting for a read-only folder', async ({ skip }) => {
  const { folder, start } = await bench();
  skip(
    spawnSync('mount', ['-t', 'tmpfs', '-o', 'ro,size=1m', 'tmpfs', folder]).status !== 0,
    'needs root, to mount a tmpfs',
  );
  onTestFinished(() => void spawnSync('umount', [folder]));
  await expect(start('g1').change({ folder })).rejects.toThrow(`ReadWritePaths=-${folder} `);
});

it("keeps the files of release 0.4.0's schedule until it is changed", async () => {
  const { group, folder, disk, start, run } = await bench();
  const last = { atMs: 0, durationMs: 1, file: 'old.backup', bytes: 700e6 };
  const place = { folder, gateway: 'g1', host: 'pi', timeZone: 'UTC', isMounted: false };
  const old = { ...place, id: 'a', schedule: 'off', keep: 14, dueMs: 0, failures: 0, last };
  await group.put('lattice/backups', JSON.stringify(old));
  const own = start('g1');
  expect(await own.change({ folder, schedule: 'daily' })).toMatchObject({ kind: 'files', suggestsSnapshots: true });
  await run(own, 0);
  await own.change({ kind: 'snapshots' });
  await run(own, 0);
  expect(disk.args).toEqual(['--snapshot', folder, '--keep', '14', '--force']);
  const view = JSON.parse(JSON.stringify(await own.view()));
  expect(view).toMatchObject({ lacksCopy: true, backups: { last: { file: folder, isOffDisk: false } } });
  expect(view.kind).toBe('snapshots');
});

it('does not take the mount point of a drive that dropped out for a folder', async ({ skip }) => {
  const { folder, disk, start, run } = await bench();
  skip(statSync(folder).dev !== statSync('/').dev, "needs a temporary folder on the system's disk");
  skip(spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', folder]).status !== 0, 'needs root, to mount a tmpfs');
  onTestFinished(() => void spawnSync('umount', [folder]));
  const own = start('g1');
  await own.change({ folder });
  await run(own, 0);
  expect(disk.args.slice(0, 2)).toEqual(['--snapshot', join(folder, 'lattice')]);
  spawnSync('umount', [folder]);
  await run(own, HOUR_MS);
  expect((await own.view()).problem).toContain('its disk is not mounted');
  for (const change of [{ folder }, { resume: true }]) await expect(own.change(change)).rejects.toThrow('not mounted');
});

it('notices a drive that drops out during a run, from a mount point on another partition', async ({ skip }) => {
  const { folder: partition, disk, start, run } = await bench();
  skip(spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', partition]).status !== 0, 'needs root, to mount a tmpfs');
  onTestFinished(() => void spawnSync('umount', ['-R', partition]));
  const folder = join(partition, 'usb');
  mkdirSync(folder);
  spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', folder]);
  const own = start('g1');
  await own.change({ folder });
  disk.onWrite = () => void spawnSync('umount', [folder]);
  await run(own, 0);
  expect((await own.view()).problem).toContain('dropped out');
  await run(own, 10_000);
  expect((await own.view()).problem).toContain('its disk is not mounted');
  expect(disk.writers).toHaveLength(1);
});

it.for([
  ['newKey', false],
  ['newKey', true],
  ['resume', false],
  ['resume', true],
] as const)('sends a rotated site key to a remote only after %s (restored: %s)', async ([choice, isRestored]) => {
  const { clock, group, start, run } = await bench();
  const place = { folder: 'sftp://ada@nas.example/', gateway: 'g1', host: 'pi', timeZone: 'UTC', isMounted: false };
  const login = { type: 'sftp', host: 'nas.example', port: 22, path: '', user: 'ada', password: 'secret' };
  const secret = encryptSecret('backups', { login, recoveryKey: 'old' }, KEYS);
  await group.put(
    'lattice/backups',
    JSON.stringify({ ...place, id: 'a', schedule: 'daily', keep: 7, dueMs: 0, failures: 0 }),
  );
  await group.put('lattice/backups/snapshots', JSON.stringify({ secret, isRestored, folder: place.folder }));
  const own = start('g1', { siteKey: 'n'.repeat(32), previousSiteKeys: [{ ...KEYS, replacedMs: clock.wallMs() }] });
  await until(() => expect(own.problems[0]?.reason).toContain('site key was rotated'));
  expect(clock.nextDueMs()).toBeUndefined();
  await own.change({ [choice]: true });
  await run(own, 0);
  expect((await own.view()).problem).toBeUndefined();
  expect(own.problems).toHaveLength(choice === 'newKey' ? 1 : 0);
  const { password, recoveryKey } = await own.sheet();
  await until(() => expect(own.problems).toEqual([]));
  expect([password, recoveryKey === 'old']).toEqual(['secret', choice === 'resume']);
});

it('gives a sheet that 0.5.0 asked for a day from the next backup', async () => {
  const { clock, group, start, run } = await bench();
  const place = { folder: 'sftp://ada@nas.example/', gateway: 'g1', host: 'pi', timeZone: 'UTC', isMounted: false };
  const login = { type: 'sftp', host: 'nas.example', port: 22, path: '', user: 'ada', password: 'secret' };
  const secret = encryptSecret('backups', { login, recoveryKey: 'old' }, KEYS);
  await group.put(
    'lattice/backups',
    JSON.stringify({ ...place, id: 'a', schedule: 'hourly', keep: 7, dueMs: clock.wallMs(), failures: 0 }),
  );
  await group.put('lattice/backups/snapshots', JSON.stringify({ secret, needsSheet: true }));
  const own = start('g1');
  await run(own, 10_000);
  for (let hour = 0; hour < 24; hour++) {
    await until(() => expect(own.problems).toEqual([]));
    await run(own, HOUR_MS);
  }
  expect(own.problems).toMatchObject([{ reason: expect.stringContaining('out of date') }]);
});

it.for([false, true])('drops a recovery key from before a rotation, also for a folder (resume: %s)', async (resume) => {
  const { clock, group, folder, start } = await bench();
  const own = start('g1', { siteKey: 'n'.repeat(32), previousSiteKeys: [{ ...KEYS, replacedMs: clock.wallMs() }] });
  await own.change({ folder, schedule: 'off' });
  const secret = encryptSecret('backups', { login: resume ? undefined : {}, recoveryKey: 'old' }, KEYS);
  await group.put('lattice/backups/snapshots', JSON.stringify({ secret, folder }));
  expect.soft(await own.recoveryKey()).not.toBe('old');
  await own.change({ folder, resume });
  expect(await own.recoveryKey()).not.toBe('old');
});

it('assumes a month of readings only while the store does not respond', async () => {
  const query = vi.fn().mockRejectedValue(new DOMException('timed out', 'TimeoutError'));
  const needsCopy = monthOfReadings({ query }, new VirtualClock(), await scratchFolder());
  expect(await needsCopy()).toBe(true);
  query.mockResolvedValue([]).mockRejectedValueOnce(new Error('retention policy not found: 1h'));
  expect(await needsCopy()).toBe(false);
});

it("ignores a demo's invented history, until it is a month old or a node", async () => {
  const [dataDir, query] = [await scratchFolder(), vi.fn().mockResolvedValue([{}])];
  const needsCopyAfter = (days: number) =>
    monthOfReadings({ query }, new VirtualClock(Date.now() + days * 24 * HOUR_MS), dataDir)();
  expect(await needsCopyAfter(0)).toBe(true);
  writeFileSync(join(dataDir, DEMO_HISTORY_MARK), '');
  expect(await Promise.all([0, 29, 31].map(needsCopyAfter))).toEqual([false, false, true]);
  mkdirSync(join(dataDir, 'node'));
  writeFileSync(nodeFile(dataDir, 'node.json'), '{}');
  expect(await needsCopyAfter(0)).toBe(true);
});

it('replaces the recovery key of downloads without a remote', async () => {
  const { folder, start } = await bench();
  const own = start('g1');
  await own.change({ folder });
  const old = await own.recoveryKey();
  await own.change({ newKey: true });
  expect(await own.recoveryKey()).not.toBe(old);
});

it("schedules in the site's time zone", () => {
  const schedule = cronSchedule('0 3 * * *', 'Asia/Kolkata');
  expect(new Date(schedule.nextMs()).toISOString()).toContain('T21:30:00');
  schedule.stop();
});
