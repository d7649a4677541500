import { expect, it } from 'vitest';
import { sweep } from '../../support/tier.ts';
import { simulateRules } from './simulation.ts';

/* LATTICE_RULES_SEEDS=A-B runs those seeds instead, and LATTICE_RULES_MINUTES=N starts no more of them after N minutes. */

const { LATTICE_RULES_SEEDS: RANGE, LATTICE_RULES_MINUTES: MINUTES } = process.env;
const IS_SWEEP = RANGE !== undefined || MINUTES !== undefined;
/** Seeds that have shown a fault. */
const FOUND = [48, 64, 86, 152, 189, 466, 5238, 5281, 5375, 5389, 5419].concat(
  sweep(
    [],
    [105, 114, 148, 183, 222, 475, 499, 557, 5092, 5110, 5215, 5220, 5221, 5222, 5401, 7533, 10395, 20401, 20449],
  ),
);
const SEEDS = [...new Set([...Array.from({ length: sweep(4, 60) }, (_, at) => 2 + at), ...FOUND])];

it.skipIf(IS_SWEEP).each(SEEDS)('alerts, switches and last words match the devices, seed %i', async (seed) => {
  expect((await simulateRules(seed)).report).toBeUndefined();
});

it.skipIf(IS_SWEEP)('the same seed is the same run', async () => {
  expect((await simulateRules(4)).transcript).toEqual((await simulateRules(4)).transcript);
});

it.runIf(IS_SWEEP)('a sweep of seeds', { timeout: 0 }, async () => {
  const [first = 1, last = RANGE ? first : Infinity] = RANGE?.split('-').map(Number) ?? [];
  const endMs = performance.now() + Number(MINUTES ?? Infinity) * 60_000;
  const failed: number[] = [];
  let count = 0;
  for (let seed = first; seed <= last && performance.now() < endMs; seed++, count++) {
    const { report } = await simulateRules(seed);
    if (report === undefined) continue;
    failed.push(seed);
    process.stdout.write(`${report}\n`);
  }
  process.stdout.write(`${count - failed.length} of ${count} seeds passed, from seed ${first}\n`);
  expect(failed).toEqual([]);
  expect(count).toBeGreaterThan(0);
});
