import { describe, expect, it } from 'vitest';
import { encodeReading, meshTopic } from '../../../core/protocol/index.ts';
import { ArrivalCheck, exceededBudgets, FleetStats } from '../../../device-sim/summary/index.ts';

function fixture() {
  const stats = new FleetStats();
  const check = new ArrivalCheck('home');
  stats.arrivals = check;
  check.addDevice('a', 'b1');
  const send = (seq: number, nowMs: number): void => {
    for (const counts of stats.now) counts.sent++;
    check.made('a', seq, stats.now, nowMs);
    for (const counts of stats.now) counts.acknowledged++;
    check.taken('a', seq);
  };
  const arrive = (seq: number, nowMs: number, { boot = 'b1', device = 'a' } = {}): void => {
    const reading = { tsMs: undefined, seq, boot, timeQuality: 'none', metrics: { temperature: 1 } } as const;
    check.arrived(meshTopic('home', device, 'state'), Buffer.from(encodeReading(reading)), nowMs, stats.now);
  };
  const summary = () => stats.summarise({ seed: 1, devices: 1, elapsedMs: 1_000 });
  return { stats, send, arrive, summary };
}

describe('the messages that a subscriber receives', () => {
  it('are counted as lost, duplicated and reordered, in the phase that produced them', () => {
    const { stats, send, arrive, summary } = fixture();
    stats.enterPhase('first');
    for (const seq of [1, 2, 3]) send(seq, 0);
    arrive(1, 5);
    stats.enterPhase('second');
    send(4, 100);
    arrive(3, 110);
    arrive(2, 120);
    arrive(2, 130);
    arrive(9, 130, { boot: 'other' });
    arrive(1, 130, { device: 'stranger' });
    const { received, phases } = summary();
    expect(received).toMatchObject({ readings: 3, lost: 1, duplicated: 1, reordered: 1, latencyMs: { max: 120 } });
    expect(phases).toMatchObject([
      { name: 'first', sent: 3, received: { readings: 3, lost: 0, reordered: 1 } },
      { name: 'second', sent: 1, received: { readings: 0, lost: 1, duplicated: 1 } },
    ]);
  });

  it('are checked against budgets', () => {
    const { send, arrive, summary } = fixture();
    for (let seq = 1; seq <= 100; seq++) send(seq, 0);
    for (let seq = 1; seq <= 99; seq++) arrive(seq, 50);
    expect(exceededBudgets({ lossMax: 0.01, latencyP99MsMax: 51 }, summary())).toEqual([]);
    expect(exceededBudgets({ lossMax: 0.005, latencyP99MsMax: 49 }, summary())).toEqual([
      'lossMax: 1 of 100 readings did not arrive, 0.010 > 0.005',
      expect.stringMatching(/^latencyP99MsMax: 50\.\d ms > 49 ms$/),
    ]);
  });

  it('are merged across processes', () => {
    const [one, other] = [fixture(), fixture()];
    for (const [index, { stats, send, arrive }] of [one, other].entries()) {
      stats.enterPhase('only');
      send(1, 0);
      arrive(1, 10 * (index + 1));
    }
    const merged = FleetStats.merged([one.stats.snapshot(), structuredClone(other.stats.snapshot())]);
    const summary = merged.summarise({ seed: 1, devices: 2, elapsedMs: 1_000 });
    expect(summary).toMatchObject({ sent: 2, received: { readings: 2, lost: 0 }, phases: [{ name: 'only', sent: 2 }] });
    expect(summary.received?.latencyMs.max).toBeCloseTo(20, 1);
  });
});
