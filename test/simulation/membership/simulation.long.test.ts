import { describe, expect, it } from 'vitest';
import { sweep } from '../../support/tier.ts';
import { type MembershipScenario, SCENARIOS, type ScenarioName, scenarioOf, simulateMembership } from './index.ts';

/** Seeds per scenario, limited by test time. `npm run simulate:membership` runs more. */
const SEEDS: Partial<Record<ScenarioName, number>> = sweep(
  { small: 4, refused: 4, faults: 2 },
  { small: 20, refused: 20, faults: 6 },
);
const SHORTER: Partial<Record<ScenarioName, Partial<MembershipScenario>>> = {
  lossy: { gateways: 30, endMs: 6_000 },
  slow: { endMs: 12_000 },
  stalling: { endMs: 15_000 },
};

describe.each(SCENARIOS)('gateways that watch each other: %s', (scenario) => {
  it('detect dead members in time, and declare no live member dead', () => {
    for (let seed = 1; seed <= (SEEDS[scenario] ?? 1); seed++) {
      const changed = SHORTER[scenario] ?? {};
      const { violation } = simulateMembership({ seed, scenario, changed });
      expect(violation, `seed ${seed} of ${scenario}`).toBeUndefined();
    }
  });
});

it('each sends as much in a large site as in a small one', () => {
  const rates = [10, 50, 200].map((gateways) => {
    const changed = { gateways, killAtMs: undefined, endMs: 3_000 };
    return simulateMembership({ seed: 1, scenario: 'dead', changed }).messagesPerNodePerS;
  });
  const [small, ...larger] = rates as [number, ...number[]];
  for (const rate of larger) expect(rate / small).toBeLessThan(1.2);
});

it('is deterministic for the same seed', () => {
  const lines: string[] = [];
  const first = simulateMembership({ seed: 7, scenario: 'faults', onLine: (line) => lines.push(line) });
  const second = simulateMembership({ seed: 7, scenario: 'faults' });
  expect(second.hash).toBe(first.hash);
  expect(second.events).toBe(first.events);
  expect(simulateMembership({ seed: 8, scenario: 'faults' }).hash).not.toBe(first.hash);
  expect(lines.some((line) => line.includes('holds {'))).toBe(true);
  expect(scenarioOf('faults').faults).toBe('everything');
});
