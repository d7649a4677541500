import { describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import { volatileStore } from '../../../../core/inputs/declarations.ts';
import { createInputs, inputsSchema } from '../../../../core/inputs/index.ts';
import { decodeMessage, type NormalReading } from '../../../../core/protocol/index.ts';
import { DeviceClocks } from '../../../../gateway/devices/live-state/device-clocks.ts';

const NOW_MS = Date.parse('2027-01-10T06:20:30Z');
const PRESENT = 'the receive time';

/** A gateway's decoder. Those with one `store` are gateways of one site. */
function gateway(timeZone = 'Europe/Berlin', store = volatileStore(), topic = 'mesh/v1/home/d1/state') {
  const inputs = createInputs(inputsSchema.parse({ rules: [{ topic: 'lab/{device}' }] }), store);
  const options = { site: 'home', timeZone, inputs, clocks: new DeviceClocks(store) };
  const read = (json: object, afterMs: number): NormalReading[] =>
    decodeMessage(
      { topic, payload: Buffer.from(JSON.stringify(json)), receivedMs: NOW_MS + afterMs, account: '' },
      options,
    ).map(({ reading }) => reading as NormalReading);
  const timeOf = (time: unknown, afterMs: number, key = 'timestamp') =>
    read({ temperature: 10 + (afterMs % 7), [key]: time }, afterMs)[0]?.tsMs ?? PRESENT;
  return { read, timeOf, store };
}

const steps = (count: number, stepMs: number): number[] => Array.from({ length: count }, (_, at) => at * stepMs);
const local = (ms: number, offsetH = 0): string => new Date(ms + offsetH * HOUR_MS).toISOString().slice(0, 19);

describe('an uptime as the timestamp', () => {
  it.each(['mesh/v1/home/d1/state', 'lab/d1'])('is never used, from the start until millis() wraps, on %s', (topic) => {
    const { timeOf } = gateway('UTC', volatileStore(), topic);
    // The resonator is 0.4% fast.
    const times = steps(1_200, HOUR_MS - 1).map((ms) => timeOf(Math.round(ms * 1.004) % 2 ** 32, ms));
    expect(new Set(times)).toEqual(new Set([PRESENT]));
  });

  it('is not used in the first message after 17.2 days', () => {
    const [reading] = gateway().read({ temperature: 10, timestamp: 1_484_000_000 }, 0);
    expect(reading).toMatchObject({ tsMs: undefined, timeQuality: 'none', issues: [{ field: 'timestamp' }] });
  });

  it.each([
    ['millis()', 1],
    ['micros()', 1_000],
  ])('is recognized from %s by its pace, if it starts at a plausible date', (_, perMs) => {
    const { timeOf } = gateway();
    const times = steps(6, 2_000).map((ms, at) => timeOf(1_700_000_000 + ms * perMs, ms + (at % 2) * 30));
    expect(times).toEqual([1_700_000_000_000, ...new Array(5).fill(PRESENT)]);
  });

  it('is not used from ten messages a second, as they come to look like recent dates', () => {
    const { timeOf } = gateway();
    const startS = Math.floor((NOW_MS - 5 * 366 * DAY_MS) / 1_000) - 3_000;
    expect(new Set(steps(60, 100).map((ms) => timeOf(startS + ms, ms)))).toEqual(new Set([PRESENT]));
  });

  it('gives the same times on a gateway that reads the messages again, from any of them', () => {
    const first = gateway();
    const sent = steps(6, 1_000);
    const times = sent.map((ms) => first.timeOf(1_700_000_000 + ms, ms));
    for (const from of sent.keys()) {
      const { timeOf } = gateway('Europe/Berlin', first.store);
      expect(sent.slice(from).map((ms) => timeOf(1_700_000_000 + ms, ms))).toEqual(times.slice(from));
    }
  });
});

describe('a clock that is years behind', () => {
  const BUILT_MS = Date.parse('2024-03-01T12:00:07Z');

  it.each([
    ['runs, in seconds', 'timestamp', (ms: number) => (BUILT_MS + ms) / 1_000],
    ['runs, in ts', 'ts', (ms: number) => BUILT_MS + ms],
    ['has stopped', 'time', () => new Date(BUILT_MS).toISOString()],
    ['starts anew at each wake-up', 'timestamp', (ms: number) => BUILT_MS / 1_000 + ((ms / MINUTE_MS) % 2)],
  ])('is not used if it %s, until it is set', (_, key, clock) => {
    const { timeOf } = gateway();
    const times = steps(6, MINUTE_MS).map((ms) => timeOf(clock(ms), ms, key));
    expect(times.slice(3)).toEqual([PRESENT, PRESENT, PRESENT]);
    // The same gateway reads them again.
    expect(steps(6, MINUTE_MS).flatMap((ms) => (ms ? timeOf(clock(ms), ms, key) : []))).toEqual(times.slice(1));
    expect(timeOf(NOW_MS - DAY_MS, HOUR_MS, key)).toBe(NOW_MS - DAY_MS);
    expect(timeOf(NOW_MS + HOUR_MS, HOUR_MS + 1, key)).toBe(NOW_MS + HOUR_MS);
  });
});

describe('buffered history', () => {
  it.each([
    { ageMs: HOUR_MS, intervalS: 1, gapMs: 1 },
    { ageMs: DAY_MS, intervalS: 1_000, gapMs: 1_000 },
    { ageMs: 2 * DAY_MS, intervalS: 3_600, gapMs: HOUR_MS },
    { ageMs: 400 * DAY_MS, intervalS: 900, gapMs: 1_000 },
    { ageMs: 400 * DAY_MS, intervalS: 1, gapMs: 1 },
    { ageMs: 1_400 * DAY_MS, intervalS: -60, gapMs: 500 },
  ])('keeps its times: %o', ({ ageMs, intervalS, gapMs }) => {
    const { timeOf } = gateway();
    const times = steps(40, intervalS * 1_000).map((ms) => NOW_MS - ageMs + ms);
    expect(times.map((ms, at) => timeOf(ms / 1_000, at * gapMs))).toEqual(times);
  });

  it.each([
    { ageMs: 2 * DAY_MS, gapMs: 300, count: 250, form: (ms: number) => ms / 1_000 },
    { ageMs: 60 * DAY_MS, gapMs: 10, count: 200, form: (ms: number) => ms },
    { ageMs: 60 * DAY_MS, gapMs: 900, count: 100, form: (ms: number) => new Date(ms).toISOString() },
  ])('keeps its times if it happens to be sent at the pace of millis(): %o', ({ ageMs, gapMs, count, form }) => {
    const { timeOf } = gateway();
    const times = steps(count, gapMs * 1_000).map((ms) => NOW_MS - ageMs + ms);
    expect(times.map((ms, at) => timeOf(form(ms), at * gapMs, 'ts'))).toEqual(times);
  });
});

describe('a time without a zone', () => {
  it.each([
    ['Europe/Berlin', 0],
    ['Europe/Berlin', 1],
    ['Europe/Berlin', 5.5],
    ['America/New_York', 0],
    ['UTC', 1],
  ])(
    "on a site in %s is read at UTC+%d if it is the present there, and so is the device's history",
    (zone, offsetH) => {
      const { read, timeOf, store } = gateway(zone);
      const [live] = read({ temperature: 4, time: local(NOW_MS, offsetH) }, 700);
      expect([live?.tsMs, live?.timeQuality, live?.metrics, live?.issues]).toEqual([
        NOW_MS,
        'est',
        { temperature: 4 },
        undefined,
      ]);
      const past = [3 * HOUR_MS, HOUR_MS, 10 * MINUTE_MS].map((ms) => NOW_MS - ms);
      expect(past.map((ms) => timeOf(local(ms, offsetH), 1_000))).toEqual(past);
      expect(past.map((ms) => gateway(zone, store).timeOf(local(ms, offsetH), 1_000))).toEqual(past);
    },
  );

  it('is read in the zone of the newest time of its list', () => {
    const times = [NOW_MS - HOUR_MS, NOW_MS - MINUTE_MS, NOW_MS];
    const readings = gateway().read({ readings: times.map((ms) => ({ time: local(ms), level: 1 })) }, 0);
    expect(readings.map(({ tsMs }) => tsMs)).toEqual(times);
  });

  it("stays in the site's zone for a new device's backlog, and for totals dated at the start of their hour", () => {
    const backlog = [3, 2, 1].map((hours) => NOW_MS - hours * HOUR_MS);
    const { timeOf } = gateway();
    expect(backlog.map((ms, at) => timeOf(local(ms, 1), at * 1_000))).toEqual(backlog);
    const hours = steps(4, HOUR_MS).map((ms) => Date.parse('2027-01-10T06:00Z') + ms);
    const meter = gateway();
    expect(hours.map((ms) => meter.timeOf(local(ms, 1), ms + HOUR_MS + 2_000 - NOW_MS))).toEqual(hours);
  });

  it('follows a device to a zone further west from its second reading', () => {
    const { timeOf } = gateway();
    timeOf(local(NOW_MS, 1), 0);
    const times = [1, 2, 3].map((at) => timeOf(local(NOW_MS + at * MINUTE_MS, -5), at * MINUTE_MS));
    expect(times.slice(1)).toEqual([NOW_MS + 2 * MINUTE_MS, NOW_MS + 3 * MINUTE_MS]);
  });
});
