import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished, vi } from 'vitest';
import { seededRandom } from '../../../core/random/index.ts';
import { repeat, type Timer, VirtualClock } from '../../../core/time/index.ts';
import { ScheduledBackups } from '../../../gateway/jobs/backups/index.ts';
import { cronSchedule } from '../../../gateway/jobs/scheduler/index.ts';
import { scratchFolder } from '../../core/wal/support.ts';
import { TestDisk } from '../../support/in-process/disk.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

const HOUR_MS = 3_600_000;
const until = (check: () => unknown) => vi.waitFor(check, { interval: 2, timeout: 15_000 });

async function bench() {
  const clock = new VirtualClock(Date.UTC(2026, 0, 1));
  const group = new MemoryCoordinator(new MemoryStore(new VirtualClock()));
  const [meshDir, folder] = [await scratchFolder(), await scratchFolder()];
  const disk = { isFull: false, writers: [] as string[], expressions: [] as string[] };
  const start = (gateway: string): ScheduledBackups => {
    const backups = new ScheduledBackups({
      site: 'home',
      gateway,
      host: 'pi',
      timeZone: () => 'Europe/Berlin',
      meshDir,
      group,
      clock,
      random: seededRandom(1),
      log: pino({ level: 'silent' }),
      async write(file) {
        disk.writers.push(gateway);
        writeFileSync(file, 'backup');
        if (disk.isFull) throw new Error('no space left');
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
  return { clock, meshDir, folder, disk, start, run, files };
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
  await own.change({ schedule: '3:30', folder });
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
  expect(own.problems).toEqual([{ code: 'BACKUP_FAILED', reason: expect.stringContaining('no space left') }]);
  disk.isFull = false;
  await run(own, 20_000);
  expect(files()).toEqual([two[0], two[2], '20260101T020030Z.backup', 'notes.backup']);
  await until(() => expect(own.problems).toEqual([]));
  expect(new Set(disk.writers)).toEqual(new Set(['g1']));
});

it('deletes only the surplus backups when a new one does not fit', async () => {
  const { folder, start, run, files } = await bench();
  const own = start('g1');
  await own.change({ folder });
  await run(own, 0);
  await run(own, HOUR_MS);
  await own.change({ keep: 1 });
  const disk = new TestDisk(folder);
  disk.fill(100 * 1024 * 1024);
  await run(own, HOUR_MS).finally(() => disk.detach());
  expect(files()).toEqual(['20260101T010000Z.backup']);
  expect(own.problems).toEqual([{ code: 'BACKUP_FAILED', reason: expect.stringContaining('too little space') }]);
});

it('reports an overdue backup elsewhere, and makes it up after a restart', async () => {
  const { clock, folder, start, run, files } = await bench();
  const [own, other] = [start('g1'), start('g2')];
  await own.change({ folder });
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

it('refuses a bad schedule or folder, and changes nothing', async () => {
  const { folder, meshDir, start } = await bench();
  const backups = start('g1');
  mkdirSync(join(meshDir, 'store'));
  symlinkSync(join(meshDir, 'store'), join(folder, 'link'));
  for (const schedule of ['often', '25:00', '', '0 0 30 2 *'])
    await expect(backups.change({ schedule, folder }), schedule).rejects.toThrow(/schedule must be/);
  for (const bad of ['relative', join(folder, 'new'), meshDir, join(folder, 'link')])
    await expect(backups.change({ folder: bad })).rejects.toThrow(/Cannot use the folder/);
  expect(await backups.view()).toEqual({});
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

it("schedules in the site's time zone", () => {
  const schedule = cronSchedule('0 3 * * *', 'Asia/Kolkata');
  expect(new Date(schedule.nextMs()).toISOString()).toContain('T21:30:00');
  schedule.stop();
});
