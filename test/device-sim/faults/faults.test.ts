import { describe, expect, it } from 'vitest';
import { parseMeshTopic, parseReading, type Reading } from '../../../core/protocol/index.ts';
import { dryRun, parseScenario, type Truth } from '../../../device-sim/index.ts';

interface Run {
  readings: (Reading & { device: string })[];
  truths: Truth[];
}

/** Devices with a reading every second, for ten minutes, so that a reading's number is its second. */
async function run(faults: object[], fleet: object = {}): Promise<Run> {
  const simulated = { kind: 'simulated', count: 1, intervalMs: 1_000, phaseJitter: false, faults, ...fleet };
  const scenario = parseScenario({ rampUpMs: 0, stop: { afterS: 600 }, fleets: [simulated] });
  const truths: Truth[] = [];
  const readings: Run['readings'] = [];
  for await (const { topic, payload } of dryRun(
    { ...scenario, seed: 3 },
    { startWallMs: 1e12, onTruth: (t) => truths.push(t) },
  )) {
    const device = parseMeshTopic(topic)?.device as string;
    readings.push({ device, ...parseReading(Buffer.from(payload), 2e12) });
  }
  return { readings, truths };
}

const temperatures = ({ readings }: Run): number[] => readings.map(({ metrics }) => metrics['temperature'] as number);
const once = { atS: 100, durationS: 10 };

describe('an injected fault', () => {
  it('replaces the values of a failed probe', async () => {
    const failed = await run([{ kind: 'error-value', metric: 'temperature', value: -327.68, ...once }]);
    expect(temperatures(failed)).toEqual(temperatures(await run([])).fill(-327.68, 100, 110));
    expect(failed.truths).toMatchObject([{ kind: 'error-value', metric: 'temperature' }]);
  });

  it.each([
    [{ kind: 'outage', everyS: 60, durationS: 20 }, 1],
    [{ kind: 'burst-loss' }, 3],
  ])('%o silences three devices in %i patterns, as its truth says', async (fault, patterns) => {
    const [healthy, { readings, truths }] = [await run([], { count: 3 }), await run([fault], { count: 3 })];
    const times = (all) =>
      Object.values(Object.groupBy(all, ({ device }) => device)).map((own) => own.map(({ tsMs }) => tsMs).join());
    const spared = healthy.readings.filter(
      ({ device, tsMs }) => !truths.some((each) => each.device === device && each.fromMs <= tsMs && tsMs < each.toMs),
    );
    expect(spared.length).toBeLessThan(0.9 * healthy.readings.length);
    expect(times(readings)).toEqual(times(spared));
    expect(new Set(times(readings)).size).toBe(patterns);
  });

  it('changes only the values in its period', async () => {
    const healthy = temperatures(await run([]));
    const stuck = temperatures(await run([{ kind: 'stuck', metric: 'temperature', ...once }]));
    const spike = temperatures(await run([{ kind: 'spike', metric: 'temperature', size: 5, ...once }]));
    const drift = temperatures(await run([{ kind: 'drift', metric: 'temperature', perHour: 3_600, ...once }]));
    expect(new Set(stuck.slice(100, 110))).toEqual(new Set([healthy[100]]));
    for (let second = 100; second < 110; second++) {
      expect(Math.abs((spike[second] as number) - (healthy[second] as number))).toBeCloseTo(5);
      expect((drift[second] as number) - (healthy[second] as number)).toBeCloseTo(second - 100);
    }
    for (const values of [stuck, spike, drift]) {
      expect(values.slice(0, 100)).toEqual(healthy.slice(0, 100));
      expect(values.slice(110)).toEqual(healthy.slice(110));
    }
  });

  it('is reported with its true time', async () => {
    const { truths } = await run([{ kind: 'spike', metric: 'temperature', size: 5, ...once }], {
      clock: { offsetMs: 7_000, ppm: 20 },
    });
    expect(truths).toEqual([
      { type: 'clock', site: 'home', device: 'sim-001', fromMs: 1e12, offsetMs: 7_000, ppm: 20 },
      {
        type: 'fault',
        site: 'home',
        device: 'sim-001',
        kind: 'spike',
        metric: 'temperature',
        fromMs: 1e12 + 100_000,
        toMs: 1e12 + 110_000,
      },
    ]);
  });

  it('skips readings without skipping sequence numbers', async () => {
    const { readings } = await run([{ kind: 'dropout', ...once }]);
    expect(readings.map(({ seq }) => seq)).toEqual(Array.from({ length: 591 }, (_, index) => index + 1));
    expect(readings[100]?.tsMs).toBe(1e12 + 110_000);
  });

  it('sends readings twice, and in the wrong order', async () => {
    const seqsOf = ({ readings }: Run): unknown[] => readings.slice(99, 106).map(({ seq }) => seq);
    expect(seqsOf(await run([{ kind: 'duplicate', ...once }]))).toEqual([100, 101, 101, 102, 102, 103, 103]);
    const swapped = await run([{ kind: 'reorder', ...once }]);
    expect(seqsOf(swapped)).toEqual([100, 102, 101, 104, 103, 106, 105]);
    expect(new Set(swapped.readings.map(({ seq }) => seq)).size).toBe(601);
  });

  it('drains a battery, after which the device is silent', async () => {
    const { readings, truths } = await run([{ kind: 'battery-death', ...once }]);
    expect(readings).toHaveLength(110);
    const charge = readings.slice(100).map(({ metrics }) => metrics['battery'] as number);
    expect(charge).toEqual(charge.toSorted((a, b) => b - a));
    expect(charge.at(-1)).toBeLessThan((charge[0] as number) / 5);
    expect(truths).toMatchObject([{ kind: 'battery-death', toMs: null }]);
  });

  it('occurs randomly, at the given rate, on its share of the devices', async () => {
    const fault = { kind: 'dropout', everyS: 50, durationS: 10, share: 0.5 };
    const { truths } = await run([fault], { count: 200, intervalMs: 5_000 });
    const devices = new Set(truths.map(({ device }) => device)).size;
    expect(devices).toBeGreaterThan(75);
    expect(devices).toBeLessThan(125);
    // Each device has a fault about every 60 s.
    expect(truths.length / devices).toBeGreaterThan(8.5);
    expect(truths.length / devices).toBeLessThan(11.5);
  });
});
