import { describe, expect, it } from 'vitest';
import { type DeviceAlert, score } from '../../../device-sim/truth/score.ts';
import type { FaultTruth } from '../../../device-sim/truth/truth.ts';

const fault = (fields: Partial<FaultTruth>): FaultTruth => ({
  type: 'fault',
  site: 'home',
  device: 'a',
  kind: 'spike',
  fromMs: 1_000,
  toMs: 2_000,
  ...fields,
});
const alert = (fields: Partial<DeviceAlert>): DeviceAlert => ({
  site: 'home',
  device: 'a',
  metric: 'temperature',
  state: 'open',
  fromMs: 1_500,
  tsMs: 1_500,
  value: 1,
  expected: 0,
  deviations: 20,
  by: 'gateway-1',
  ...fields,
});

describe('the score of alerts', () => {
  it('counts true and false positives', () => {
    const truths = [fault({}), fault({ device: 'b' }), fault({ kind: 'drift', fromMs: 9_000, toMs: null })];
    const alerts = [
      alert({}),
      alert({ state: 'over', tsMs: 2_500 }),
      alert({ device: 'c' }),
      alert({ fromMs: 50_000, tsMs: 50_000 }),
    ];
    expect(score(truths, alerts, 0)).toEqual({
      alerts: 3,
      falseAlerts: 1,
      faults: 3,
      found: 2,
      precision: 2 / 3,
      recall: 2 / 3,
      // The alerts lasted 1 s in total, and covered 0.5 s of the faults' 2 s.
      recallOfTime: 0.25,
      precisionOfTime: 0.5,
      byKind: { spike: { faults: 2, found: 1 }, drift: { faults: 1, found: 1 } },
    });
  });

  it('requires the same metric if the fault has one, and allows for the tolerance', () => {
    const truths = [fault({ metric: 'humidity' })];
    expect(score(truths, [alert({})], 0)).toMatchObject({ found: 0, falseAlerts: 1 });
    const late = [alert({ metric: 'humidity', fromMs: 2_900, tsMs: 2_900 })];
    expect(score(truths, late, 0).recall).toBe(0);
    expect(score(truths, late, 1_000).recall).toBe(1);
  });

  it('has no score for empty input', () => {
    expect(score([], [], 0)).toMatchObject({ precision: null, recall: null });
  });
});
