import { expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { bursts } from '../../../device-sim/episodes.ts';
import { faultsSchema } from '../../../device-sim/faults/index.ts';

// The recorded figures and their source are in docs/reference/test-methods.md.
it.each([
  ['lossy', {}, 0.41, { 1: 334, 2: 127, 4: 36, 10: 6.3, 24: 1.3, 144: 0.15 }],
  ['good', { chance: 0.0037 }, 0.0062, { 1: 3.7, 4: 0.22 }],
])('loses readings like the recorded %s link', (_, settings, loss, perThousand) => {
  const [fault] = faultsSchema.parse([{ kind: 'burst-loss', ...settings }]);
  const all = [...bursts(fault, 1, seededRandom(1)).take(100_000)];
  const lengths = all.map(({ fromMs, toMs }) => toMs - fromMs);
  const [due, lost] = [all.at(-1)!.toMs, lengths.reduce((sum, each) => sum + each)];
  expect(Math.abs(lost / due / loss - 1)).toBeLessThan(0.3);
  for (const [least, recorded] of Object.entries(perThousand)) {
    const simulated = (1_000 * lengths.filter((each) => each >= Number(least)).length) / (due - lost);
    expect(Math.abs(Math.log2(simulated / recorded)), `bursts of ${least} or more`).toBeLessThan(1);
  }
});
