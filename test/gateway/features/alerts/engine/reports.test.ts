import { expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { Reports } from '../../../../../gateway/features/alerts/engine/reports.ts';

it("has a peer's latest report, whichever of its fields changed", () => {
  const onFrame = vi.fn();
  const reports = new Reports({ onFrame, send: () => true, isUp: () => true }, new VirtualClock());
  reports.listen();
  const random = seededRandom(1);
  const choices = Object.entries({
    isDiskFull: [true, false],
    upMs: [0, 1_000.25, 86_400_000],
    lagging: [[], [',"upMs":5'], [',"upMs":6']],
  });
  const report = {
    gateway: 'b',
    currentShards: [1],
    brokers: [],
    storesDown: [],
    singleCopy: [],
    role: 'leader',
    isDiskFull: false,
    isEvaluating: true,
    isStuck: false,
    automations: { faults: [] },
    upMs: 1,
    losses: [],
    lagging: [],
  };
  for (let round = 0; round < 300; round++) {
    const [field, values] = choices[random.below(choices.length)]!;
    Object.assign(report, { [field]: values[random.below(values.length)] });
    onFrame.mock.lastCall?.[1]('b', Buffer.from(JSON.stringify(report)));
    expect(reports.fresh()).toEqual([report]);
  }
});
