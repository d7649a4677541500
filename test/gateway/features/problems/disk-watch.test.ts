import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { fullText } from '../../../../core/operations/settings.text.ts';
import { fullInDays } from '../../../../gateway/features/problems/forecast.ts';
import { DiskWatch } from '../../../../gateway/features/problems/index.ts';
import { TestDisk } from '../../../support/in-process/disk.ts';

const MIB = 2 ** 20;
type ByDay = (day: number) => number;

/**
 * Returns the first day on which a disk of 70 MiB is forecast to fill within four weeks. `stored` gives the store's size in MiB on each
 * day, and `other` that of all other files. Each day uses a new DiskWatch, as after a restart.
 */
async function warnedOn(days: number, other: ByDay, stored: ByDay = () => 0, retentionDays?: number) {
  const disk = new TestDisk(mkdtempSync(join(tmpdir(), 'lattice-forecast-')));
  onTestFinished(() => {
    disk.detach();
    rmSync(disk.folder, { recursive: true });
  });
  const config = { dataDir: disk.folder, buffer: { freeBytesMin: 0 }, retention: {}, store: { driver: 'embedded' } };
  for (let day = 1; day <= days; day++) {
    const kept = [...Array(day + 1).keys()].slice(-(retentionDays ?? day) - 1);
    const row = [Math.min(...kept) * DAY_MS, Math.max(...kept.map(stored)) * MIB, stored(day) * MIB];
    const [store, clock] = [{ query: async () => [{ values: [row] }] }, { wallMs: () => day * DAY_MS }];
    const watch = new DiskWatch({ config, store, clock, settings: { current: { retentionDays } } } as never);
    disk.fill((70 - other(day) - stored(day)) * MIB);
    await watch.check();
    if (Number(watch.fullInDays) <= 28) return day;
  }
  return undefined;
}

it('warns four weeks ahead of daily or weekly growth', async () => {
  expect(await warnedOn(70, (day) => day)).toBe(42);
  expect(await warnedOn(70, (day) => day - (day % 7))).toBe(42);
});

it.each([2, 3, 12])('ignores an import on day %d', async (at) => {
  expect(await warnedOn(at + 22, (day) => (day < at ? 0 : 65))).toBeUndefined();
});

it('allows for a retention whose files expire in batches, but not for one that comes too late', async () => {
  const levelling: ByDay = (day) => (day < 52 ? day : 52 + (day % 13));
  expect(await warnedOn(100, () => 0, levelling, 52)).toBeUndefined();
  expect(
    await warnedOn(
      70,
      () => 0,
      (day) => day,
      90,
    ),
  ).toBe(42);
});

it('says that there is room if the retention will stop the growth in time', () => {
  const samples = [0, 1, 2, 3].map((day) => ({ atMs: day * DAY_MS, usedBytes: day * MIB, storeBytes: day * MIB }));
  const days = fullInDays({ samples, levelsAtMs: 30 * DAY_MS }, 60 * MIB, 3 * DAY_MS);
  expect(fullText(days ?? 0)).toBe('room for more than 10 years');
});
