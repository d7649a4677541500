import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import { sweep } from '../../../support/tier.ts';
import { Site } from './site.ts';
import { expectSameAlarms, liveAndTried, type Reading, tried } from './trial.ts';

let site: Site;
beforeEach(async () => {
  site = await Site.start(['gateway-1']);
  site.send('room', { temperature: 3, contact: true });
});
afterEach(() => site.stop());

const ago = (ms: number, values: Reading['values'], device = 'room'): Reading => ({
  device,
  atMs: site.clock.wallMs() - ms,
  values,
});

it.each(sweep([1], [1, 2, 3, 4, 5, 6]))('agrees with a model of duration and hysteresis, seed %i', async (seed) => {
  const random = seededRandom(`preview-${seed}`);
  // Readings are a day apart, too far for the alert to count as flapping, so the model below can ignore flap damping.
  const [held, hysteresis] = [seed % 2, seed / 4];
  const values = Array.from({ length: 28 }, () => Math.floor(random.next() * 24) / 4 + 2.5);
  // Gives every seed at least two alarms.
  values.splice(0, 6, 8, 8, 0, 8, 8, 0);
  const readings = [...values, 0].map((temperature, at) => ago((29 - at) * DAY_MS, { temperature }));
  let [firings, run, isFiring] = [0, 0, false];
  for (const value of values) {
    run = value > 5 ? run + 1 : 0;
    if (isFiring) isFiring = value > 5 - hysteresis;
    else if (run > held) [isFiring, firings] = [true, firings + 1];
  }
  const rule = { when: `${seed % 2 ? 'any ' : ''}temperature > 5`, forMs: held * DAY_MS + 10 * HOUR_MS, hysteresis };
  expect(firings).toBeGreaterThan(1);
  expect(await tried(site, rule, readings)).toMatchObject({ firings, messages: 2 * firings, days: 29 });
});

it.each(sweep([1], [1, 2, 3]))('gives the alarms and messages of the running engine, seed %i', async (seed) => {
  const random = seededRandom(`live-${seed}`);
  const readings = Array.from({ length: 150 }, (_, at) => ({
    device: `room-${at % 3}`,
    atMs: at * 13_000,
    values: { temperature: at % 100 > 40 ? 3 : 3.5 + Math.floor(random.next() * 14) / 4 },
  }));
  const both = await liveAndTried(site, { when: 'temperature > 5', forMs: 45_000 }, readings, [1_000]);
  expect(both.live.alarms.length).toBeGreaterThan(3);
  expectSameAlarms(both, 3_000);
  expect(both.trial.messages).toBe(both.live.messages);
});

it('counts each event, and collects their messages', async () => {
  site.devices.set('room', { ...site.devices.get('room')!, roles: { event: 'event' }, metrics: { event: 'swarm' } });
  const readings = [DAY_MS, DAY_MS, DAY_MS - 1_000, DAY_MS - 2_000, HOUR_MS].map((ms) => ago(ms, { event: 'swarm' }));
  const result = await tried(site, { when: 'event == swarm' }, readings);
  expect(result).toMatchObject({ firings: 5, messages: 3, reminders: 0, isFiring: false });
});

it('counts open doors and gaps, including one that has not ended, and stores and sends nothing', async () => {
  const readings = [700, 695, 600, 550, 500].map((minutes, at) => ago(minutes * MINUTE_MS, { contact: at % 2 }));
  const { revision } = site.service.engine.mirror;
  const door = await tried(site, { when: 'contact == false', forMs: 10 * MINUTE_MS }, readings);
  const lastFiredMs = readings[4]!.atMs + 10 * MINUTE_MS;
  expect(door).toMatchObject({ firings: 2, messages: 3, reminders: 2, isFiring: true, days: 1, lastFiredMs });
  expect(door.alarms.map(({ untilMs }) => untilMs)).toEqual([readings[3]!.atMs, undefined]);
  expect((await tried(site, { when: 'silent', forMs: 30 * MINUTE_MS }, readings)).firings).toBe(4);
  await site.pass(1_000);
  expect([site.service.engine.mirror.revision, site.sent, site.devices.get('room')?.metrics]).toEqual([
    revision,
    [],
    { temperature: 3, contact: true },
  ]);
});

it("follows another device's value", async () => {
  site.send('yard', { temperature: 1 });
  const readings = [ago(3 * HOUR_MS, { temperature: 5 }), ago(2 * HOUR_MS, { temperature: 1 }, 'yard')];
  const { alarms } = await tried(site, { when: 'temperature > temperature@yard + 2', devices: ['room'] }, readings);
  expect(alarms).toMatchObject([{ device: 'room', atMs: readings[1]!.atMs }]);
});

it('reports a month without readings, stops when cancelled, and refuses nodes and too many sensors', async () => {
  const [when, warm] = ['temperature > 5', { temperature: 9 }];
  expect(await tried(site, { when }, [ago(31 * DAY_MS, warm)])).toMatchObject({ firings: 0, days: 0, sensors: 1 });
  let checks = 0;
  expect(await tried(site, { when }, [ago(DAY_MS, warm)], () => ++checks > 10)).toMatchObject({ days: 0 });
  await expect(tried(site, { when: 'node down' }, [])).rejects.toThrow('Only a rule about readings');
  for (let at = 0; at < 100; at++) site.send(`room-${at}`, warm);
  await expect(tried(site, { when }, [])).rejects.toThrow('over 100 sensors');
});

it('evaluates windows, which also age between readings', async () => {
  site.send('room', { weight: 40, pump: false });
  const readings = Array.from({ length: 60 }, (_, at) =>
    ago((60 - at) * 10 * MINUTE_MS, { weight: at < 20 ? 40 : 37, ...(at < 12 && { pump: at % 2 === 1 }) }),
  );
  const { atMs } = readings[20];
  expect((await tried(site, { when: 'change(weight, 1h) < -2' }, readings)).alarms).toMatchObject([{ atMs }]);
  expect(await tried(site, { when: 'count(pump, 3h) >= 6' }, readings)).toMatchObject({
    alarms: [{ atMs: readings[11].atMs }],
    isFiring: false,
  });
});
