import { expect, it } from 'vitest';
import type { SilenceLimit } from '../../../../core/protocol/liveness/index.ts';
import { shortWaitWarning, silenceText } from '../../../../core/protocol/liveness/words.ts';

const LEARNED: SilenceLimit = { source: 'learned', intervalMs: 600_000, limitMs: 2_100_000 };

it.each<[Partial<SilenceLimit>, number | undefined, string]>([
  [{}, 2_100_000, 'Reports about every 10 minutes; you hear after 35 minutes of silence.'],
  [{}, undefined, 'Reports about every 10 minutes; it counts as silent after 35 minutes.'],
  [{}, 3_600_000, 'it counts as silent after 35 minutes, but you hear after 1 hour of silence.'],
  [{ source: 'set' }, 2_100_000, 'you hear after 35 minutes of silence (your setting).'],
  [{ source: 'declared', intervalMs: 3_600_000 }, undefined, 'Says that it reports every hour;'],
  [{ intervalMs: undefined }, undefined, 'How often it reports is not known yet;'],
  [{ intervalMs: undefined, limitMs: null }, undefined, 'something changes; it never counts as silent.'],
])('describes %o with an alarm after %s ms', (change, alarmAfterMs, text) =>
  expect(silenceText({ ...LEARNED, ...change }, alarmAfterMs)).toContain(text),
);

it('warns only of a wait that is shorter than a known limit', () => {
  expect(shortWaitWarning('cold', LEARNED, 300_000)).toMatch(/35 minutes, so 5 minutes/);
  expect(shortWaitWarning('cold', LEARNED, 2_100_000)).toBeUndefined();
  expect(shortWaitWarning('cold', { ...LEARNED, intervalMs: undefined }, 300_000)).toBeUndefined();
});
