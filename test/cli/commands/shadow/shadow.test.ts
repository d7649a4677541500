import { expect, it } from 'vitest';
import { shadowLines } from '../../../../cli/commands/shadow/shadow.ts';
import type { ShadowState } from '../../../../core/protocol/index.ts';

function shown(refused: ShadowState[string]): string {
  const desired = { intervalMs: 10, mode: 'eco' };
  const state = { desired, delta: desired, reported: { intervalMs: 100, refused } };
  return shadowLines({ state, metadata: {}, version: 2, timestamp: 0 }).join('\n');
}

it("shows a refusal's reason beside its setting, on one line", () => {
  const text = shown([{ setting: 'intervalMs', reason: 'Too\nfast.' }]);
  expect(text).toMatch(
    /intervalMs +10 +100 +not applied; last refusal: Too fast\.\nmode +"eco" +- +not reported yet\nVersion 2/,
  );
});

it('shows a refusal only for the version that was refused', () => {
  const refused = (version: number) => shown([{ setting: 'intervalMs', reason: 'Too fast.', version }]);
  expect(refused(2)).toMatch(/intervalMs +10 +100 +not applied; last refusal: Too fast/);
  expect(refused(1)).toMatch(/intervalMs +10 +100 +not reported yet/);
});

it("shows another device's own `refused` as a setting", () => {
  expect(shown([3])).toMatch(/refused +- +\[3\]/);
});
