import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../core/time/index.ts';
import { followLastReadings } from '../../../dashboards/console/feed/last-readings.ts';
import { DeviceTable } from '../../../dashboards/console/model/devices.ts';

function started(max?: number) {
  const clock = new VirtualClock();
  const devices = new DeviceTable(max);
  const read = vi.fn<() => Promise<unknown>>();
  const now = () => ({ wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
  const pass = async (seconds: number): Promise<void> => {
    const timer = followLastReadings({
      site: 'home',
      directory: { records: new Map() },
      gateways: {
        open: async () => new Response(JSON.stringify(await read()).replace(',{"site":"home","device":"plug"', '\n$&')),
      },
      devices,
      clock,
    });
    onTestFinished(() => timer.cancel());
    await timer.ready;
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      await new Promise(setImmediate);
    }
  };
  const entry = (device: string, ageMs = 0) => ({
    site: 'home',
    device,
    lastSeenMs: clock.wallMs() - ageMs,
    metrics: { t: 1, h: 2 },
  });
  return { clock, devices, read, now, pass, entry };
}

it('refreshes the limits of a large fleet in turn, and that of a shown device at once', () => {
  const { devices, now, entry } = started();
  for (let index = 0; index < 1_000; index++)
    devices.restore({ ...entry(`d${index}`), availability: undefined, meta: undefined }, now());
  const turns = Array.from({ length: 10 }, () => devices.nextToRefresh()).flat();
  expect([turns.length, new Set(turns).size]).toEqual([1_000, 1_000]);
  devices.row('d500', now());
  expect(devices.nextToRefresh()).toContain('d500');
  expect(devices.nextToRefresh()).not.toContain('d500');
});

it('lists what the gateways remember once one responds, and counts no reading for it', async () => {
  const { devices, read, now, pass, entry } = started();
  const dead = entry('dead', 3_600_000);
  read.mockRejectedValueOnce(new Error('offline'));
  read.mockResolvedValue([{ ...entry('hub.a'), units: { t: 'rpm' } }, dead, { ...entry('far'), site: 'other' }, {}]);
  await pass(2);
  expect(devices.counts(now())).toMatchObject({ total: 2, online: 1, silent: 1 });
  expect(devices.row('hub.a', now())).toMatchObject({ values: { t: 1, h: 2 }, units: { t: 'rpm' }, readings: 0 });
  expect(devices.row('dead', now())).toMatchObject({ state: 'silent', lastSeenMs: dead.lastSeenMs });
  expect(devices.readingsPerS(now())).toBe(0);
  devices.decoded('dead', { readings: 1, values: { t: 5 } }, now());
  expect(devices.row('dead', now())).toMatchObject({ state: 'online', intervalMs: null, values: { t: 5, h: 2 } });
});

it('keeps live values, and never displaces a device from a full list', async () => {
  const { devices, read, now, pass, entry } = started(1);
  const { wallMs } = now();
  devices.decoded('live', { readings: 1, values: { t: 5 } }, now());
  read.mockResolvedValue([entry('live', 9_000), entry('other')]);
  await pass(1);
  expect(devices.row('live', now())).toMatchObject({ values: { t: 5, h: 2 }, lastSeenMs: wallMs });
  expect(devices.size).toBe(1);
});

it('does not bring back a device that was removed during the request', async () => {
  const { devices, read, pass, entry } = started();
  read.mockImplementationOnce(async () => {
    devices.remove('gone');
    return [entry('gone')];
  });
  await pass(0);
  expect(devices.size).toBe(0);
});

it('follows a gateway that catches up, and asks ever less often', async () => {
  const { devices, read, now, pass, entry } = started();
  read.mockResolvedValueOnce([entry('a', 9_000)]).mockResolvedValue([{ ...entry('a'), metrics: { t: 7 } }]);
  await pass(60);
  expect(devices.row('a', now())?.values).toEqual({ t: 7 });
  expect(read).toHaveBeenCalledTimes(4);
});

it('replaces what the console saw before it paused', async () => {
  const { devices, read, now, pass, entry } = started();
  devices.decoded('a', { readings: 1, ts: 5, values: { t: 5 }, availability: 'offline' }, now());
  devices.resume();
  const announced = { site: 'home', device: 'plug', input: 'tasmota', availability: 'offline', metrics: {} };
  read.mockResolvedValue([{ ...entry('a'), availability: 'online' }, announced]);
  await pass(0);
  expect(devices.row('a', now())).toMatchObject({ state: 'online', tsMs: null, values: { t: 1, h: 2 } });
  expect(devices.row('plug', now())).toMatchObject({ state: 'offline', lastSeenMs: null });
});

it('replaces an outdated metric that the first live readings omit', async () => {
  const { devices, read, now, pass, entry } = started();
  devices.decoded('a', { readings: 1, values: { t: 5, door: 'closed' } }, now());
  devices.resume();
  devices.decoded('a', { readings: 1, values: { t: 6 } }, now());
  devices.decoded('a', { readings: 1, values: { h: 7 } }, now());
  read.mockResolvedValue([{ ...entry('a'), metrics: { t: 1, h: 2, door: 'open' } }]);
  await pass(0);
  expect(devices.row('a', now())?.values).toEqual({ t: 6, h: 7, door: 'open' });
});

it('takes the timestamp of a missed reading from the gateway', async () => {
  const { devices, read, now, pass, entry } = started();
  read.mockResolvedValue([{ ...entry('a'), tsMs: 77 }]);
  await pass(0);
  expect(devices.row('a', now())?.tsMs).toBe(77);
});

it('shows a value that a hub changed, and keeps the device silent', async () => {
  const { devices, read, now, pass, entry } = started();
  const dead = entry('dead', 3_600_000);
  read.mockResolvedValue([dead]);
  await pass(1);
  devices.decoded('dead', { readings: 0, values: { t: 22 } }, now());
  expect(devices.row('dead', now())).toMatchObject({ state: 'silent', lastSeenMs: dead.lastSeenMs, values: { t: 22 } });
});

it('marks the counts as incomplete while a slow first load runs', async () => {
  const response = Promise.withResolvers<unknown[]>();
  const { clock, devices, read, now, pass, entry } = started();
  read.mockReturnValue(response.promise);
  const loaded = pass(0);
  clock.advance(2_000);
  expect(devices.counts(now()).isLoading).toBe(true);
  response.resolve([entry('a')]);
  await loaded;
  expect(devices.counts(now()).isLoading).toBeUndefined();
  expect(devices.counts(now()).total).toBe(1);
});
