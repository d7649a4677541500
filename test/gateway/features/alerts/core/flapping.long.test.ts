import { expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { ruleOf, step } from '../../../../../gateway/features/alerts/core/index.ts';

const INTERVAL_MS = 900_000;

/** The messages about 60 days of a sensor just below its limit. `memory` is how much of each deviation lasts to the next reading. */
function messages(memory, noise, intervalMs) {
  const random = seededRandom('hover');
  const rule = ruleOf({ when: 'temperature > 8', device: '*', forMs: 0, repeatMs: 0, createdAtMs: 0, silences: [] });
  let [alerts, deviation, sent] = [new Map(), 0, []];
  for (let nowMs = INTERVAL_MS; nowMs < 60 * 86_400_000; nowMs += INTERVAL_MS) {
    deviation = memory * deviation + (noise * (random.below(101) + random.below(101) - 100)) / 100;
    const level = deviation > 0.5 ? 'breach' : deviation > 0 ? 'band' : 'clear';
    const observations = [{ device: 'room', level, value: 7.5 + deviation, atMs: nowMs }];
    const next = step(rule, alerts, { nowMs, observations, isSettled: true, sensorOf: () => ({ intervalMs }) });
    [alerts, sent] = [next.alerts, sent.concat(next.transitions)];
    if (level === 'breach') expect(sent.at(-1).state).toBe('firing');
  }
  return sent.length;
}

it.each([
  [0, 0.6, 0.75],
  [0, 0.9, 0.75],
  [0.7, 0.45, 0.75],
  // Most breaches of a value that drifts this slowly last, and so must be notified.
  [0.9, 0.35, 0.95],
])(
  'damps a 15-minute sensor near its limit, and never hides a breach (memory %d, noise %d)',
  (memory, noise, share) => {
    expect(messages(memory, noise, INTERVAL_MS)).toBeLessThan(share * messages(memory, noise, 0));
  },
);
