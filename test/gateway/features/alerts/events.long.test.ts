import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import { stubHttp } from '../../../support/stub-http.ts';
import { Site } from './site.ts';

let site: Site;
const SWARM = 'firing: hive: Event was swarm';
const declare = (device: string) => {
  const blank = { site: 'home', device, availability: undefined, meta: undefined, metrics: {} };
  site.devices.set(device, { ...blank, ...site.devices.get(device), roles: { event: 'event', battery: 'diagnostic' } });
};
const send = async (...given: Parameters<Site['send']>) => {
  site.send(...given);
  await site.pass(1_000);
};

beforeEach(async () => {
  site = await Site.start();
  declare('hive');
});
afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

it('notifies each occurrence, with no all-clear, reminder or open alert', async () => {
  await site.add({ when: 'event == swarm' });
  for (const event of ['swarm', 'swarm', 'robbing', '', null, 'swarm']) {
    site.send('hive', { event });
    site.clock.advance(1);
  }
  await send('hive', { weight: 40 });
  await site.pass(2 * DAY_MS, HOUR_MS);
  expect(site.summaries).toEqual([SWARM, SWARM, SWARM]);
  expect(site.sent.every(({ isEvent }) => isEvent)).toBe(true);
  expect((await site.service.view()).active).toEqual([]);
});

it('does not report a rule as not watching before the first occurrence, or a button as silent', async () => {
  await site.add({ when: 'event == swarm', device: 'hive' });
  await site.add({ name: 'quiet', when: 'silent' });
  await send('hive', { battery: 90, event: 'robbing' });
  declare('new');
  await site.add({ name: 'new', when: 'event == swarm', device: 'new' });
  await site.pass(2 * DAY_MS, HOUR_MS);
  expect(site.summaries).toEqual([]);
});

it('does not repeat an occurrence that a new owner reads again, and notifies the next', async () => {
  await site.add({ when: 'event == swarm' });
  const sentMs = site.clock.wallMs();
  await send('hive', { event: 'swarm' });
  await site.kill('gateway-1');
  await send('hive', { event: 'swarm' }, { waitedMs: site.clock.wallMs() - sentMs });
  await site.pass(20_000);
  expect(site.summaries).toEqual([SWARM]);
  site.boot('gateway-1');
  site.send('hive', { event: 'swarm' }, { via: 'gateway-1' });
  await site.pass(20_000);
  expect(site.summaries).toEqual([SWARM, SWARM]);
});

it('notifies every event of a backlog, but none from before the rule', async () => {
  await send('hive', { event: 'swarm' });
  await site.pass(HOUR_MS, 10 * MINUTE_MS);
  await site.add({ when: 'event == swarm' });
  await site.pass(HOUR_MS, 10 * MINUTE_MS);
  for (const ago of [90, 40, 20]) site.send('hive', { event: 'swarm' }, { ageMs: ago * MINUTE_MS, isBackfill: true });
  await site.pass(MINUTE_MS, 1_000);
  expect(site.summaries).toEqual([SWARM, SWARM]);
});

it('takes 150 occurrences at once through several commits', async () => {
  await site.add({ when: 'event > 0' });
  for (let at = 1; at <= 150; at++) site.send('hive', { event: at }, { ageMs: 200 - at });
  await site.pass(5_000, 10);
  expect(site.sent.map(({ value }) => value)).toEqual(Array.from({ length: 150 }, (_, at) => at + 1));
});

it('judges the rest of a condition when the event occurs, and never by an earlier event', async () => {
  await site.add({ when: 'event == swarm and weight < 30 or weight < 10' });
  for (const values of [{ weight: 40 }, { event: 'swarm' }, { weight: 25 }]) await send('hive', values);
  expect(site.sent).toEqual([]);
  for (const values of [{ event: 'swarm' }, { weight: 5 }, { weight: 20 }]) await send('hive', values);
  expect(site.sent.map(({ state, isEvent }) => [state, isEvent])).toEqual([
    ['firing', true],
    ['firing', undefined],
    ['resolved', undefined],
  ]);
});

it('ends an alert that began before its metric was an event', async () => {
  await site.add({ when: 'event == swarm' });
  await send('other', { event: 'swarm' });
  declare('other');
  await site.pass(MINUTE_MS, 1_000);
  expect(site.states).toEqual(['firing', 'resolved']);
});

it('sends a person the first at once, and counts those of the next 45 seconds in one message', async () => {
  const bodies: string[] = [];
  onTestFinished(stubHttp((request) => bodies.push(String(request.body)) && 200));
  const destinations = [{ channel: 'webhook', format: 'ntfy', url: 'http://127.0.0.1:1/topic' } as const];
  await site.add({ when: 'event == swarm', destinations });
  for (let at = 0; at < 8; at++) await send('hive', { event: 'swarm' });
  expect(bodies).toHaveLength(1);
  await site.pass(MINUTE_MS, 1_000);
  expect(bodies).toEqual([expect.stringContaining('Event was swarm'), expect.stringContaining('swarm (7 times)')]);
});
