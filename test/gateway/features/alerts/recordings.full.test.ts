import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it, onTestFinished, vi } from 'vitest';
import { stubHttp } from '../../../support/stub-http.ts';
import { Site } from './site.ts';
import { expectSameAlarms, liveAndTried } from './trial.ts';

/* Replays recordings of real sensors: gzipped JSON, `{ "sensor": [[unixSeconds, { "temperature": 21.5 }], …] }`. */

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const FOLDER = process.env['LATTICE_TRACES'] ?? join(import.meta.dirname, '../../../../../shared/traces');
const FILES = existsSync(FOLDER) ? readdirSync(FOLDER).filter((name) => name.endsWith('.json.gz')) : [];

it.runIf(FILES.length > 0)('finds recordings (needs ../shared/traces)', () => expect(FILES).not.toEqual([]));

it.each(FILES)('reports every silence of 4 hours in %s, in few messages', async (file) => {
  const sensors = Object.entries<[number, object][]>(
    JSON.parse(gunzipSync(readFileSync(join(FOLDER, file))).toString()),
  );
  const site = await Site.start(['gateway-1']);
  onTestFinished(() => site.stop());
  site.store.stop();
  const pushed = vi.fn(() => 200);
  onTestFinished(stubHttp(pushed));
  const destinations = [{ channel: 'webhook', format: 'ntfy', url: 'http://127.0.0.1:1/topic' } as const];
  await site.add({ when: 'any temperature > 60', destinations });
  const readings = sensors
    .flatMap(([device, rows]) => rows.map(([atS, values]) => ({ device, atMs: atS * 1_000, values })))
    .sort((a, b) => a.atMs - b.atMs);
  const shiftMs = site.clock.wallMs() - readings[0].atMs;
  const phone = [];
  let ranMs = readings[0].atMs;
  const heardMs = new Map<string, number>();
  // The service runs once for each step, so the steps are short only while it has something to find.
  const stepMs = () => {
    const silences = [...heardMs.values()].map((ms) => ranMs - ms);
    if (silences.some((ms) => ms > 3.25 * HOUR && ms < 4 * HOUR)) return 3 * MINUTE;
    return silences.some((ms) => ms > 15 * MINUTE && ms < 4 * HOUR) ? 10 * MINUTE : 30 * MINUTE;
  };
  for (const { device, atMs, values } of readings) {
    while (ranMs + stepMs() < atMs) {
      ranMs = Math.max(ranMs + stepMs(), site.clock.wallMs() - shiftMs + 1);
      await site.pass(ranMs + shiftMs - site.clock.wallMs(), DAY);
      for (const sent of site.sent.splice(0)) phone.push({ ...sent, sentMs: ranMs });
    }
    if ('temperature' in values) heardMs.set(device, atMs);
    site.clock.advance(Math.max(0, atMs + shiftMs - site.clock.wallMs()));
    site.send(device, { ...values });
  }

  const unreported = new Set();
  let [months, long] = [0, 0];
  for (const [device, rows] of sensors) {
    const times = rows.flatMap(([atS, values]) => ('temperature' in values ? atS * 1_000 : []));
    const gaps = times.slice(1).map((ms, at) => ms - times[at]);
    months += (times.at(-1) - times[0]) / (30 * DAY);
    for (const [at, gapMs] of gaps.entries()) {
      if (gapMs < 4 * HOUR) continue;
      long++;
      // A message about an earlier silence does not count.
      for (const byMs of [times[at] + 4 * HOUR, times[at + 1]]) {
        const last = phone.findLast(({ sentMs, devices }) => sentMs <= byMs && devices.includes(device));
        if (last?.state !== 'firing' || !last.isMissing || last.sentMs < times[at])
          unreported.add(`${device} ${new Date(times[at]).toISOString()}`);
      }
    }
  }
  const night = phone.filter(
    ({ sentMs }) => sentMs > Date.parse('2017-03-17T12:00Z') && sentMs < Date.parse('2017-03-19T00:00Z'),
  );
  console.info(
    `${file}: ${long} long gaps (${unreported.size} unreported), ${phone.length} messages (${pushed.mock.calls.length} on a phone, ${phone.filter((each) => each.reminder).length} reminders), ${(phone.length / months).toFixed(2)} per sensor-month`,
  );
  expect([...unreported]).toEqual([]);
  expect((phone.length - long) / months).toBeLessThanOrEqual(4);
  expect(pushed.mock.calls.length).toBeLessThanOrEqual(phone.length);
  expect(phone.filter(({ summary }) => /stuck|failed/.test(summary))).toEqual([]);
  expect(site.errors).toEqual([]);
  if (file !== 'flat.json.gz') return;
  // The flat's sensors share their silences, so here the limit covers every message.
  expect(phone.length / months).toBeLessThanOrEqual(4);
  expect(night[0].count).toBeGreaterThan(10);
  // The shared outage and its end, and four other silences of 4 hours.
  expect(night.length).toBeLessThanOrEqual(6);
});

const RULES = [
  ['a limit', (limit: number) => ({ when: `any temperature > ${limit}` })],
  ['a duration', (limit: number) => ({ when: `temperature > ${limit}`, forMs: 25 * MINUTE })],
  ['a window', (limit: number) => ({ when: `max(temperature, 3h) > ${limit}` })],
] as const;

it.each(FILES.flatMap((file) => RULES.map(([name, ruleOf]) => ({ file, name, ruleOf }))))(
  'a trial of $name on $file gives the alarms that the rule gives live',
  async ({ file, name, ruleOf }) => {
    const all = Object.entries<[number, { temperature?: number }][]>(
      JSON.parse(gunzipSync(readFileSync(join(FOLDER, file))).toString()),
    )
      .flatMap(([device, rows]) => rows.map(([atS, { temperature }]) => ({ device, atS, temperature })))
      .filter(({ temperature }) => temperature !== undefined)
      .sort((a, b) => a.atS - b.atS);
    const readings = all
      .map(({ device, atS, temperature }) => ({ device, atMs: (atS - all[0].atS) * 1_000, values: { temperature } }))
      // A live window ages each second, which makes its days slow to simulate.
      .filter(({ atMs }) => atMs < (name === 'a window' ? 10 : 29) * DAY);
    const limit = readings.map(({ values }) => values.temperature).sort((a, b) => a - b)[
      Math.floor(0.85 * readings.length)
    ];
    const site = await Site.start(['gateway-1']);
    onTestFinished(() => site.stop());
    site.store.stop();
    const both = await liveAndTried(site, ruleOf(limit), readings, [500, 500, 2 * MINUTE]);
    const { live, trial } = both;
    console.info(
      `${file}: ${live.alarms.length} alarms and ${live.messages} messages live, ${trial.firings} and ${trial.messages} tried`,
    );
    expect(live.alarms.length).toBeGreaterThan(5);
    expectSameAlarms(both, 5 * MINUTE);
    // The live site's steps delay a timer by a few seconds, which may join two messages or part them.
    expect(Math.abs(trial.messages - live.messages)).toBeLessThanOrEqual(0.01 * live.messages);
  },
);
