import { expect, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import type { FieldRow, Scan } from '../../../../core/history/index.ts';
import type { AlertPreviewRequest } from '../../../../core/operations/alerts.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import { stubHttp } from '../../../support/stub-http.ts';
import type { Site } from './site.ts';

export interface Reading {
  device: string;
  atMs: number;
  values: Record<string, MetricValue>;
}

/** A store that has these readings. */
export function sourceOf(readings: Reading[]) {
  const byDevice = Map.groupBy(readings, ({ device }) => device);
  const namesOf = (device: string) => (byDevice.get(device) ?? []).flatMap(({ values }) => Object.keys(values));
  return {
    fields: async (device: string) => new Map(namesOf(device).map((name) => [name, true])),
    async *rows({ device, fields, fromMs, toMs }: Scan) {
      yield (byDevice.get(device) ?? [])
        .filter(({ atMs, values }) => atMs >= fromMs && atMs < toMs && fields.some((name) => name in values))
        .map(({ atMs, values }): FieldRow => [atMs, ...fields.map((name) => values[name] ?? null)]);
    },
  };
}

export const tried = (site: Site, rule: AlertPreviewRequest, readings: Reading[], isCancelled = () => false) =>
  site.service.preview(rule, { source: sourceOf(readings), isCancelled });

/**
 * Sends readings, whose times count from now, to a site that has the rule, and then tries the rule on them. Returns what each has found.
 * After a reading, the site runs in steps of the lengths in `stepsMs` or up to its next timer.
 */
export async function liveAndTried(site: Site, rule: AlertPreviewRequest, given: Reading[], stepsMs: number[]) {
  const titles: string[] = [];
  onTestFinished(stubHttp(({ headers }) => titles.push(headers['title'] ?? '') && 200));
  const destinations = [{ channel: 'webhook', format: 'ntfy', url: 'http://127.0.0.1:1/topic' } as const];
  await site.add({ ...rule, repeatMs: 0, destinations });
  const startMs = site.clock.wallMs();
  const readings = given.map((each) => ({ ...each, atMs: startMs + each.atMs }));
  // A long step would join alarms that are due at different times into one message.
  const untilDueMs = (): number => {
    const { mirror } = site.service.engine;
    const pending = [...mirror.alertsOf(mirror.rules.get('rule')!).values()].filter(({ phase }) => phase === 'pending');
    const waits = pending
      .map(({ sinceMs }) => Math.ceil(sinceMs + (rule.forMs ?? 0) - site.clock.wallMs()))
      .flatMap((ms) => (ms > -2_000 ? Math.max(500, ms) : []));
    return Math.min(mirror.queue.size > 0 ? 3_000 : Infinity, ...waits);
  };
  for (const [at, { device, values }] of readings.entries()) {
    // This site has no store from which to fill a window, so the reading that opens one is sent again.
    if (!site.devices.has(device)) site.send(device, values);
    site.send(device, values);
    const nextMs = readings[at + 1]?.atMs ?? site.clock.wallMs() + DAY_MS / 24;
    for (let step = 0; site.clock.wallMs() < nextMs; step++)
      await site.pass(Math.min(stepsMs[step] ?? stepsMs.at(-1)!, nextMs - site.clock.wallMs(), untilDueMs()), DAY_MS);
  }
  expect(site.errors).toEqual([]);
  const fired = site.sent.filter(({ state, isMissing }) => state === 'firing' && !isMissing);
  const alarms = new Map(
    fired
      .toReversed()
      .flatMap((sent) => sent.devices.map((device) => [`${device} ${sent.sinceMs}`, { device, atMs: sent.atMs }])),
  );
  const messages = titles.filter((title) => !/data|dropping out/i.test(title)).length;
  const live = { alarms: [...alarms.values()].sort((a, b) => a.atMs - b.atMs), messages };
  return { live, trial: await tried(site, { ...rule, repeatMs: 0 }, readings) };
}

/** The same devices, in the same order of their own alarms, at most `marginMs` apart. */
export function expectSameAlarms({ live, trial }: Awaited<ReturnType<typeof liveAndTried>>, marginMs: number): void {
  const sorted = (all: typeof live.alarms) => all.toSorted((a, b) => a.device.localeCompare(b.device));
  const expected = sorted(live.alarms).map(({ device, atMs }) => ({
    device,
    atMs: expect.toSatisfy((ms: number) => Math.abs(ms - atMs) <= marginMs, `near ${atMs}`),
  }));
  expect(sorted(trial.alarms).map(({ device, atMs }) => ({ device, atMs }))).toEqual(expected);
}
