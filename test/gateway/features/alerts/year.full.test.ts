import { describe, expect, it, onTestFinished } from 'vitest';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../core/base/time/index.ts';
import { type AlertNotification, parseMeshTopic, parseReading } from '../../../../core/protocol/index.ts';
import { dryRun, parseScenario, type Truth } from '../../../../device-sim/index.ts';
import { sweep } from '../../../support/tier.ts';
import { Site } from './site.ts';

/* Feeds the simulator's radio faults to the alert service. CI runs weeks of each, and `test:full` a year. */

const DAYS = sweep(30, 365);
const DAY_S = DAY_MS / 1_000;
const STEP_MS = 5 * MINUTE_MS;
const SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const GOOD_LINK = { kind: 'burst-loss', chance: 0.0037 };

const air = (mean: number, decimals = 1) => ({
  temperature: { kind: 'diurnal', mean, amplitude: 0.5, noise: { sd: 0.4, timeS: DAY_S / 4 }, decimals },
});

/**
 * Runs a fleet under one rule. Checks that, whenever a gap passes the ceiling, the last message about that sensor says that its data is
 * missing, and that no sensor is called stuck. Returns the messages, the injected faults and the number of such gaps.
 */
async function live(given: object, { when = 'any temperature > 60', days = DAYS } = {}) {
  const fleet = { kind: 'simulated', count: 1, intervalMs: 10 * MINUTE_MS, metrics: air(20), ...given };
  const ceilingMs = Math.max(4 * HOUR_MS, 3.5 * fleet.intervalMs);
  const site = await Site.start(['gateway-1']);
  onTestFinished(() => site.stop());
  // Stops the KV store's lease timer. Alerts use no leases.
  site.store.stop();
  await site.add({ when });
  const [seenMs, longGaps, faults] = [new Map<string, number>(), new Set<string>(), [] as Truth[]];
  const startWallMs = site.clock.wallMs();

  async function passUntil(untilMs: number) {
    while (site.clock.wallMs() + STEP_MS <= untilMs) {
      await site.pass(STEP_MS, STEP_MS);
      for (const [device, atMs] of seenMs) {
        // An hourly sensor's gap of exactly 4 hours ends within the last step. It counts as long, since it may have needed a message.
        if (site.clock.wallMs() - atMs < ceilingMs - STEP_MS) continue;
        const gap = `${device}, silent since day ${(atMs - startWallMs) / DAY_MS}`;
        longGaps.add(gap);
        if (site.clock.wallMs() - atMs <= ceilingMs) continue;
        const last = site.sent.findLast(({ devices }) => devices.includes(device));
        expect(last, gap).toMatchObject({ state: 'firing', isMissing: true });
      }
    }
  }

  const scenario = { ...parseScenario({ stop: { afterS: days * DAY_S }, fleets: [fleet] }), seed: SEED };
  for await (const { topic, payload } of dryRun(scenario, { startWallMs, onTruth: (each) => faults.push(each) })) {
    const { device } = parseMeshTopic(topic)!;
    await passUntil(JSON.parse(payload).ts);
    site.send(device, parseReading(Buffer.from(payload), site.clock.wallMs()).metrics);
    seenMs.set(device, site.clock.wallMs());
  }
  await passUntil(startWallMs + days * DAY_MS);
  expect(site.errors).toEqual([]);
  expect(site.summaries.filter((summary) => summary.includes('stuck'))).toEqual([]);
  // Each long gap needs a message, so the rate counts only the others.
  const perSensorMonth = Math.max(0, site.sent.length - longGaps.size) / fleet.count / (days / 30);
  return { sent: site.sent, faults, longGaps: longGaps.size, perSensorMonth };
}

const statesOf = (messages: AlertNotification[]) => messages.map(({ state }) => state);

describe(`simulated sensors (seed ${SEED})`, { timeout: 5 * MINUTE_MS }, () => {
  it('sends nothing about healthy sensors that report whole degrees', async () => {
    expect((await live({ count: 3, intervalMs: HOUR_MS, metrics: air(20, 0) })).sent).toEqual([]);
  });

  it.each(sweep([10], [5, 10, 60]))(
    'reports every long gap of lossy %i-minute sensors, in few messages',
    async (minutes) => {
      // A month is too short for a rate, since it takes three messages to learn that a sensor keeps dropping out.
      const { longGaps, perSensorMonth } = await live(
        {
          count: 4,
          intervalMs: minutes * MINUTE_MS,
          faults: [{ kind: 'burst-loss' }],
        },
        { days: sweep(90, 365) },
      );
      expect(longGaps).toBeGreaterThan(0);
      expect(perSensorMonth).toBeLessThanOrEqual(4);
    },
  );

  it('reports a shared outage as one incident', async () => {
    const outages = Array.from({ length: DAYS / 30 }, (_, month) => ({
      kind: 'outage',
      atS: (30 * month + 20) * DAY_S,
      durationS: 14 * 3_600,
    }));
    const { sent, faults, longGaps } = await live({ count: 13, faults: [GOOD_LINK, ...outages] });
    expect(longGaps).toBeGreaterThanOrEqual(13 * outages.length);
    expect(sent.length / 13 / (DAYS / 30)).toBeLessThanOrEqual(4);
    for (const { fromMs, toMs } of faults.filter(({ kind }) => kind === 'outage')) {
      const during = sent.filter(({ atMs }) => atMs > fromMs + 20 * MINUTE_MS && atMs < toMs + HOUR_MS);
      expect(statesOf(during), during.map(({ summary }) => summary).join('\n')).toEqual(['firing', 'resolved']);
    }
  });

  it.each([
    ['temperature > 8', 15, [-327.68, -999, -273.15]],
    ['temperature < 2', -5, [85, 888.8]],
  ])('never ends %s at %d °C for the error values %j', async (when, mean, values) => {
    const errors = values.map((value) => ({
      kind: 'error-value',
      metric: 'temperature',
      value,
      everyS: 5 * DAY_S,
      durationS: 6 * 3_600,
    }));
    const { sent, faults } = await live(
      { metrics: air(mean), faults: [GOOD_LINK, ...errors] },
      { when, days: sweep(10, 365) },
    );
    expect(faults).toContainEqual(expect.objectContaining({ kind: 'error-value' }));
    expect(statesOf(sent.filter(({ isMissing, reminder }) => !isMissing && !reminder))).toEqual(['firing']);
    expect(sent.map(({ summary }) => summary)).toContainEqual(expect.stringContaining('probe'));
  });
});
