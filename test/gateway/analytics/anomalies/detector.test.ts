import { describe, expect, it } from 'vitest';
import { type Alert, parseMeshTopic, parseReading } from '../../../../core/protocol/index.ts';
import { dryRun, parseScenario, type Truth } from '../../../../device-sim/index.ts';
import { type DeviceAlert, score } from '../../../../device-sim/truth/score.ts';
import { anomaliesConfigSchema, Detector } from '../../../../gateway/analytics/anomalies/index.ts';
import { FLAGS, SeriesTable } from '../../../../gateway/series/index.ts';
import { batchOf } from '../../series/batch-of.ts';

const CONFIG = anomaliesConfigSchema.parse({});

interface Watched {
  alerts: DeviceAlert[];
  truths: Truth[];
  readings: number;
}

async function watch(scenario: object): Promise<Watched> {
  const watched: Watched = { alerts: [], truths: [], readings: 0 };
  const detector = new Detector({
    by: 'gateway-1',
    ...CONFIG,
    onAlert: (site, device, alert) => watched.alerts.push({ site, device, ...alert }),
  });
  const run = dryRun({ ...parseScenario(scenario), seed: 11 }, { onTruth: (truth) => watched.truths.push(truth) });
  for await (const { topic, payload } of run) {
    const { site, device } = parseMeshTopic(topic) as { site: string; device: string };
    const { tsMs, ...reading } = parseReading(Buffer.from(payload), Number.MAX_SAFE_INTEGER);
    detector.note({ site, device, tsMs: tsMs as number, ...reading });
    watched.readings++;
  }
  return watched;
}

describe('the anomaly detector', () => {
  it('finds the labelled events of the recorded motes, and nothing else', async () => {
    // At speed 500 a reading comes every 10 ms. The four recordings have 4,416 readings in common.
    const { alerts, truths, readings } = await watch({
      stop: { afterS: 44.15 },
      fleets: [{ kind: 'mote-replay', speed: 500 }],
    });
    expect(readings).toBeGreaterThan(17_600);
    const events = truths.filter((truth) => truth.type === 'fault');
    const { found, falseAlerts, recallOfTime } = score(events, alerts, 0);
    expect({ events: events.length, found, falseAlerts }).toEqual({ events: 2, found: 2, falseAlerts: 0 });
    expect(recallOfTime).toBeGreaterThan(0.9);
  });

  it('monitors numbered and nested metrics, but no setpoint', () => {
    const alerted = new Set<string>();
    const detector = new Detector({ by: 'g', ...CONFIG, onAlert: (_site, _device, { metric }) => alerted.add(metric) });
    const names = ['air.temperature', 'temperature_2', 'target.temperature', 'cpu_temperature'];
    for (let seq = 1; seq < 110; seq++) {
      const metrics = Object.fromEntries(names.map((name) => [name, seq < 100 ? 20 : 60]));
      detector.note({ site: 's', device: 'd', boot: 'b', seq, tsMs: seq * 1_000, timeQuality: 'sync', metrics });
    }
    expect([...alerted]).toEqual(names.slice(0, 2));
  });

  it('is silent about healthy devices, whatever their interval is [full]', async () => {
    const fleet = (intervalMs: number) => ({ kind: 'simulated', prefix: `s${intervalMs}`, count: 10, intervalMs });
    const { alerts, readings } = await watch({
      stop: { afterReadings: 60_000 },
      fleets: [fleet(1_000), fleet(10_000), fleet(60_000)],
    });
    expect(readings).toBe(60_000);
    expect(alerts).toEqual([]);
  });

  const reading = (second: number, temperature: number, device = 'a') => ({
    site: 'home',
    device,
    tsMs: second * 1_000,
    seq: undefined,
    boot: undefined,
    timeQuality: 'sync' as const,
    metrics: { temperature, colour: 'red' },
  });

  it('adopts a lasting change as the baseline, and skips late readings', () => {
    const alerts: Alert[] = [];
    const detector = new Detector({ by: 'g', ...CONFIG, onAlert: (_site, _device, alert) => alerts.push(alert) });
    for (let second = 0; second < 100; second++) detector.note(reading(second, 20 + (second % 2) / 10));
    detector.note(reading(50, 90));
    expect(alerts).toEqual([]);
    for (let second = 100; second < 600; second++) detector.note(reading(second, 30 + (second % 2) / 10));
    expect(alerts).toMatchObject([
      { metric: 'temperature', state: 'open', fromMs: 100_000, value: 30, by: 'g' },
      { metric: 'temperature', state: 'over', fromMs: 100_000 },
    ]);
  });

  it('checks every reading that shares a timestamp, as when a device reports metrics one by one', () => {
    const alerts: Alert[] = [];
    const detector = new Detector({ by: 'g', ...CONFIG, onAlert: (_site, _device, alert) => alerts.push(alert) });
    for (let second = 0; second < 101; second++) {
      detector.note(reading(second, 20 + (second % 2) / 10));
      detector.note({ ...reading(second, 0), metrics: { humidity: second < 100 ? 40 + (second % 2) / 10 : 90 } });
    }
    expect(alerts).toMatchObject([{ metric: 'humidity', state: 'open', value: 90 }]);
  });

  it.each([
    ['keeps its model when the row is replaced', false, 1],
    ['learns again after its shard was handed over', true, 0],
  ])('%s', (_, isForgotten, alerts) => {
    const detector = new Detector({ by: 'g', ...CONFIG, onAlert: () => {} });
    const table = new SeriesTable();
    const quiet = Array.from({ length: 100 }, (_, second) => reading(second, 20));
    detector.noteBatch(batchOf(quiet, table));
    detector.noteBatch(batchOf([reading(100, 90)], table, FLAGS.known));
    expect(detector.anomalyOf('home', 'a')).toBe('normal');
    const row = table.rowOf('home', 'a');
    if (isForgotten) detector.forget(new Set([row.shard]));
    else table.delete(row);
    detector.noteBatch(batchOf([reading(101, 60)], table));
    expect(detector).toMatchObject({ devices: 1, alerts });
  });

  it('limits the devices it monitors, and counts the rest', () => {
    const detector = new Detector({ by: 'g', ...CONFIG, devicesMax: 1, onAlert: () => {} });
    for (const device of ['a', 'b', 'b', 'a']) detector.note(reading(1, 20, device));
    expect(detector).toMatchObject({ devices: 1, unwatched: 2 });
    detector.forget(new Set(Array.from({ length: 64 }, (_, shard) => shard)));
    expect(detector.devices).toBe(0);
  });
});
