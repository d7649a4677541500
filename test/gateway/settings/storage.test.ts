import { expect, it, onTestFinished } from 'vitest';
import { forecastText } from '../../../core/operations/settings.text.ts';
import { growthPerDay } from '../../../gateway/settings/index.ts';
import { HOUR, RollupBench } from '../jobs/rollups/rollup-bench.ts';

it('finds the daily growth despite an import and an offline store', async () => {
  const bench = await RollupBench.start();
  onTestFinished(() => bench.stop());
  const dayMs = (day: number) => Date.UTC(2026, 0, 1) + day * 24 * HOUR;
  await bench.store.write(
    Array.from({ length: 30 }, (_, day) => ({
      measurement: 'lattice_store',
      tags: { site: 'home' },
      fields: { bytes: BigInt(day === 9 ? 0 : day * 1_000 + (day > 25 ? 1e9 : 0)) },
      timeNs: BigInt(dayMs(day)) * 1_000_000n,
    })),
  );
  expect(await growthPerDay(bench.store, dayMs(2))).toBeUndefined();
  expect(await growthPerDay(bench.store, dayMs(30))).toBe(1_000);
});

it.each([
  [0, 'full within a day'],
  [1.2, 'full in about 1 day'],
  [425, 'full in about 14 months'],
  [1_100, 'full in about 3 years'],
])('words %d days as "%s"', (fullInDays, text) => {
  const node = { node: '', version: '', usedBytes: 1, freeBytes: 1, hasStore: true, growthBytesPerDay: 1 };
  expect(forecastText({ ...node, fullInDays })).toBe(text);
});
