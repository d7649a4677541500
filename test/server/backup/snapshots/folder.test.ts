import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  chownSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import {
  acknowledged,
  damageIn,
  type Inventory,
  knownIn,
  withReport,
} from '../../../../gateway/jobs/backups/inventory.ts';
import { bytesOnMedium } from '../../../../server/backup/medium.ts';
import { heldOf } from '../../../../server/backup/snapshots/holds.ts';
import { handOver } from '../../../../server/backup/snapshots/owner.ts';
import type { RunOptions } from '../../../../server/backup/snapshots/run.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { DAY_MS, MemoryTarget, openSite } from './support.ts';

const ONLY_ONE = { keep: 1, history: false };
const numbersIn = async (target: MemoryTarget) => (await target.load()).snapshots.map(({ number }) => number);

async function reportingSite(isScheduled = true) {
  const [site, memory] = [await openSite(), { inventory: [] as Inventory, place: 'usb' }];
  const report: RunOptions['report'] = async (run) => {
    memory.inventory = withReport(memory.inventory, { ...run, place: memory.place, key: 'plain', isScheduled });
    return knownIn(memory.inventory);
  };
  const backUp = (target: MemoryTarget, options: RunOptions = {}) => {
    site.clock.advance(1_000);
    return site.backUp(target, { ...options, report });
  };
  return { site, memory, backUp, target: new MemoryTarget() };
}

it.for([
  ['its last run', { keep: 14, history: false }, undefined, 11],
  ['the schedule, for a folder of 0.5.0', undefined, 14, 11],
  ['the snapshots of 0.5.0, if they exceed the schedule', undefined, 7, 11],
  ['nowhere, if 0.5.0 kept more than the default', undefined, undefined, 11],
] as const)('takes the retention from %s', async ([, retention, scheduledKeep, count]) => {
  const { backUp, target } = await reportingSite();
  const [{ manifest }, repository] = [await backUp(target), await target.load()];
  // The numbers in between are those of another site.
  for (let number = 3; number < 20; number += 2)
    await repository.commit({ ...manifest, number, retention, held: undefined, isReported: undefined });
  await backUp(target, { scheduledKeep });
  expect(await numbersIn(target)).toHaveLength(count);
});

it.for([true, false])(
  'reports an empty drive once if scheduled (%s), and lets drives take turns',
  async (isScheduled) => {
    const [{ memory, backUp, target }, other] = [await reportingSite(isScheduled), new MemoryTarget()];
    for (const drive of [target, other]) await backUp(drive, ONLY_ONE);
    expect(damageIn(memory.inventory) !== undefined).toBe(isScheduled);
    memory.inventory = memory.inventory.map(acknowledged);
    for (const drive of [target, other, target]) expect(await backUp(drive)).toMatchObject({ removed: 1 });
    expect(damageIn(memory.inventory)).toBeUndefined();
  },
);

it('neither alarms nor holds for drives that took turns before the upgrade, or change their path', async () => {
  const [{ site, memory, backUp, target }, other] = [await reportingSite(), new MemoryTarget()];
  for (const drive of [target, other]) await site.backUp(drive);
  for (const place of ['usb', 'usb1', 'usb'])
    for (const drive of [target, other]) {
      memory.place = place;
      expect(await backUp(drive, ONLY_ONE)).toMatchObject({ removed: 1, manifest: { held: [] } });
      expect(damageIn(memory.inventory), place).toBeUndefined();
    }
});

it('warns once many snapshots are held', async () => {
  const { memory, backUp, target } = await reportingSite();
  for (let run = 0; run < 4; run++) {
    expect((await backUp(target)).warnings).toEqual([]);
    memory.inventory = [];
  }
  expect((await backUp(target)).warnings).toEqual([expect.stringContaining('4, 3, 2, 1 are held')]);
});

it('reports a newest snapshot that has vanished', async () => {
  const { memory, backUp, target } = await reportingSite();
  await backUp(target);
  const { manifest } = await backUp(target);
  const repository = await target.load();
  await repository.prune(repository.snapshots.filter(({ number }) => number === manifest.number));
  await backUp(target);
  expect(damageIn(memory.inventory)?.reason).toContain('usb');
});

it('reports unreadable snapshots until they are readable again', async () => {
  const { memory, backUp, target } = await reportingSite();
  await backUp(target);
  const [{ read }, closed] = [target, [...target.files.keys()]];
  target.read = async (name) => (closed.includes(name) ? undefined : read(name));
  await backUp(target);
  expect(damageIn(memory.inventory)?.reason).toContain('usb');
  target.read = read;
  expect(await backUp(target, ONLY_ONE)).toMatchObject({ removed: 2, manifest: { number: 3 } });
  expect(damageIn(memory.inventory)).toBeUndefined();
});

it.for(['kill', 'full'] as const)('neither loses a hold nor raises an alarm if runs fail (%s)', async (kind) => {
  const { memory, backUp, target } = await reportingSite();
  await backUp(target);
  const older = memory.inventory;
  await backUp(target);
  memory.inventory = older;
  for (let after = 0; after < 12; after++) {
    target.fault = { kind, after };
    await backUp(target, ONLY_ONE).catch((error) => expect(error.message).toBe('fault'));
    expect(damageIn(memory.inventory)).toBeUndefined();
  }
  target.fault = undefined;
  const { manifest } = await backUp(target);
  expect(await numbersIn(target)).toEqual([manifest.number, 2]);
});

it("holds 0.5.0's last snapshot before a restore, until its readings have expired", async () => {
  const { manifest } = await (await openSite()).backUp(new MemoryTarget());
  const on = (day: number) => ({ ...manifest, number: day, createdMs: day * DAY_MS, retentionDays: 30 });
  const held = (next: number, days: number[]) =>
    heldOf(days.map(on), on(next), { known: [], restoredMs: 2.5 * DAY_MS });
  for (const next of [4, 9_000]) expect(held(next, [3, 2, 1])).toEqual([2]);
  expect(held(47, [46, 45, 44, 43, 42, 41, 40, 2])).toEqual([]);
});

it('keeps the last copy of each file of a failing card, also once the loss is accepted', async () => {
  const { site, backUp, target } = await reportingSite();
  const folder = join(site.dataDir, 'chunks');
  for (const at of [1, 2]) {
    const before = readdirSync(folder);
    await site.write(`m v=${at} ${at}`);
    await backUp(target, ONLY_ONE);
    const path = join(folder, readdirSync(folder).find((name) => !before.includes(name))!);
    writeFileSync(path, readFileSync(path).fill(0xaa, 48, 60));
    utimesSync(path, 1, 1);
  }
  await backUp(target);
  await site.engine.snapshot.noteLoss();
  for (const loss of site.engine.damage.losses()) await loss.settle();
  await backUp(target);
  await backUp(target);
  expect(await numbersIn(target)).toEqual([5, 3, 2, 1]);
});

it.for(['a disk', 'ramfs, which refuses O_DIRECT'])('reads any range from %s', async (kind, { skip }) => {
  const [folder, bytes] = [await scratchFolder(), randomBytes(2_100_001)];
  if (kind !== 'a disk') {
    skip(spawnSync('mount', ['-t', 'ramfs', 'ramfs', folder]).status !== 0, 'needs root, to mount a ramfs');
    onTestFinished(() => void spawnSync('umount', [folder]));
  }
  writeFileSync(join(folder, 'a'), bytes);
  for (const [from, to] of [[], [5, 5], [4_000, 4_512], [512, 3e6], [3e6]])
    expect((await bytesOnMedium(join(folder, 'a'), from, to)).equals(bytes.subarray(from, to))).toBe(true);
});

it('hands over only snapshot files, and follows no link', async ({ skip }) => {
  skip(process.getuid?.() !== 0, 'needs root');
  const [root, user] = [await scratchFolder(), { uid: 65_534, gid: 65_534 }];
  const at = (path: string): string =>
    join(
      root,
      path.replace(/\d$/, (digit) => `plain-${digit.repeat(32)}.data`),
    );
  for (const folder of ['own', 'roots', 'mixed']) mkdirSync(at(folder));
  chownSync(at('own'), user.uid, user.gid);
  const others = ['own/notes', 'roots/1', 'mixed/notes', 'soft', 'hard'];
  for (const file of ['own/1', 'mixed/1', ...others]) writeFileSync(at(file), '');
  symlinkSync(at('soft'), at('own/2'));
  linkSync(at('hard'), at('own/3'));
  symlinkSync(at('roots'), at('link'));
  const files = ['1', '2', '3'].map((digit) => basename(at(digit)));
  for (const folder of ['own', 'link', 'mixed']) await handOver(at(folder), user, files);
  const changed = ['own/1', 'roots', 'mixed', ...others].filter((path) => statSync(at(path)).uid !== 0);
  expect(changed).toEqual(['own/1']);
});
