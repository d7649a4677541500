import { expect, it, vi } from 'vitest';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { DEVICE_VIEW, type Device } from '../../../core/operations/device-view.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { LINGER_MS } from '../../../dashboards/console/feed/demand.ts';
import { LiveReadings } from '../../../dashboards/console/feed/live-readings.ts';
import { Trends } from '../../../dashboards/console/feed/trends.ts';
import { type Viewer, type ViewSources, Views } from '../../../dashboards/console/feed/views.ts';
import { MeshModel } from '../../../dashboards/console/model/mesh-model.ts';
import { listedDevice } from '../support/fleet.ts';
import { SITE } from '../support/mesh.ts';

const ALL = { query: '', show: 'all', limit: 10 } as const;

/** A console whose gateway has one device, `d`, which last reported 10 s ago. */
function site(fields: Partial<Device> = {}) {
  const clock = new VirtualClock();
  clock.advance(100_000);
  const silence = { limitMs: 30_000, source: 'set' } as const;
  const metrics = { temperature: 20, humidity: 40 };
  const device = listedDevice('d', { lastSeenMs: clock.wallMs() - 10_000, silence, metrics, older: [], ...fields });
  const read = vi.fn(async (op: object, _call: object, _scope?: object) =>
    op === DEVICE_VIEW.page ? { total: 1, devices: [structuredClone(device)] } : { total: 1, online: 1 },
  );
  const [buckets, live, demand] = [
    vi.fn().mockResolvedValue([]),
    new LiveReadings(SITE, clock),
    { use: async () => {} },
  ];
  const views = new Views({
    model: new MeshModel({ site: SITE, brokers: [], gateways: [], storeAddress: '' }),
    gateways: { read } as unknown as ViewSources['gateways'],
    demands: { status: demand, readings: demand },
    trends: new Trends({ site: SITE, store: { buckets }, clock }),
    live,
    clock,
  });
  const say = (payload: unknown, kind: 'state' | 'decoded' = 'state', name = 'd'): void =>
    live.take(meshTopic(SITE, name, kind), Buffer.from(JSON.stringify(payload)));
  const row = async (viewer: Viewer = {}) => (await views.list(ALL, viewer)).rows[0];
  return { clock, device, read, buckets, views, say, row };
}

it("hands the search and the viewer's scope to the gateway", async () => {
  const { views, read } = site();
  const scope = { devices: ['d'] };
  await views.list({ query: 'barn', show: 'not-online', sort: 'worst', limit: 5, offset: 10 }, { scope } as Viewer);
  const query = { search: 'barn', state: 'not-online', sort: 'worst', limit: 5, offset: 10 };
  expect(read.mock.calls).toMatchObject([[DEVICE_VIEW.page, { query }, scope]]);
});

it('shows a reading before the gateway has it, and then what the gateway made of it', async () => {
  const { clock, device, say, row } = site({ state: 'silent', ownName: 'old' });
  await row();
  say({ temperature: 85 }, 'state', 'old');
  const live = { state: 'online', values: { temperature: 85, humidity: 40 }, older: ['humidity'], readings: 1 };
  expect(await row()).toMatchObject(live);
  Object.assign(device, { lastSeenMs: clock.wallMs() - 5, metrics: { temperature: null, humidity: 40 } });
  expect((await row())?.values).toEqual({ temperature: null, humidity: 40 });
});

it("does not fall back to the gateway's older value after a partial reading or an invalid message", async () => {
  const { say, row } = site();
  for (const payload of [{}, { temperature: 85 }, { humidity: 41 }, []]) {
    say(payload);
    await row();
  }
  expect(await row()).toMatchObject({ values: { temperature: 85, humidity: 41 }, older: ['temperature'] });
});

it('shows a device with metric settings as the gateway republishes it, not as it sent its readings', async () => {
  const { say, row } = site({ metrics: { level: 1 }, settings: { level: { scale: 0.1, unit: 'cm', label: 'Tank' } } });
  await row();
  say({ level: 123 });
  expect((await row())?.values).toEqual({ level: 1 });
  say({ readings: 1, values: { level: 12.3 } }, 'decoded');
  expect(await row()).toMatchObject({ values: { level: 12.3 }, units: { level: 'cm' }, labels: { level: 'Tank' } });
});

it('ignores invalid messages, and those that are no reading', async () => {
  const { say, row } = site({ state: 'silent' });
  const { values, lastSeenMs } = (await row())!;
  for (const payload of [[], { temperature: 'warm' }, {}]) {
    say(payload);
    expect(await row()).toMatchObject({ values, lastSeenMs, state: 'silent' });
  }
  say({ readings: 0, values: { temperature: 1 } }, 'decoded');
  expect(await row()).toMatchObject({ values, lastSeenMs, state: 'silent' });
});

it('shows an overdue value as unavailable', async () => {
  const { row } = site({ older: ['humidity'], overdue: ['humidity'] });
  expect((await row())?.values).toEqual({ temperature: 20, humidity: null });
});

it('keeps a page live while no gateway responds, and lets a quiet device turn silent', async () => {
  const { clock, read, views, say, row } = site();
  await row();
  read.mockRejectedValue(new LatticeError('UNREACHABLE', 'No gateway responded.'));
  expect((await row())?.state).toBe('online');
  clock.advance(21_000);
  expect((await row())?.state).toBe('silent');
  say({ temperature: 21 });
  expect(await row()).toMatchObject({ state: 'online', values: { temperature: 21 } });

  const other = { ...ALL, query: 'other' };
  await expect(views.list(other, {})).rejects.toMatchObject({ code: 'COORDINATION_UNAVAILABLE' });
  const { rows, overview } = views.snapshot(other, {});
  expect([rows, overview.devices.isLoading]).toEqual([undefined, true]);
});

it("keeps live readings and an earlier answer within the viewer's scope", async () => {
  const { say, row } = site({ metrics: { humidity: 40 } });
  await row();
  say({ temperature: 21, humidity: 41 });
  expect((await row({ sees: (_, metric) => metric !== 'temperature' }))?.values).toEqual({ humidity: 41 });
  expect(await row({ sees: () => false })).toBeUndefined();
});

it('reads a sparkline once while it is shown, and moves it to a more important metric', async () => {
  const { clock, device, buckets, say, row } = site({ metrics: { battery: 1 } });
  buckets.mockResolvedValueOnce([3, 2, 1].map((mean) => ({ startMs: clock.wallMs() - 10_000 * mean, mean })));
  await row();
  say({ battery: 0 });
  expect((await row())?.spark).toEqual({ metric: 'battery', values: [3, 2, 1, 0] });
  expect(buckets).toHaveBeenCalledOnce();
  for (const temperature of [4, 5]) {
    clock.advance(1_000);
    Object.assign(device, { lastSeenMs: clock.wallMs(), metrics: { battery: 0, temperature } });
    await row();
  }
  expect((await row())?.spark).toEqual({ metric: 'temperature', values: [4, 5] });
  clock.advance(LINGER_MS);
  expect((await row())?.spark).toBeNull();
});
