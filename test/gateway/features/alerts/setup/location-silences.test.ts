import { afterEach, beforeEach, expect, it } from 'vitest';
import type { Sees } from '../../../../../core/auth/index.ts';
import { ALL_TIME } from '../../../../../core/history/index.ts';
import { RECORDS } from '../../../../../core/hub/records.ts';
import type { AlertSilenceRequest } from '../../../../../core/protocol/index.ts';
import { isSilenced } from '../../../../../gateway/features/alerts/core/index.ts';
import { silenceNotice } from '../../../../../gateway/features/alerts/evaluation/silence-notice.ts';
import { Mirror } from '../../../../../gateway/features/alerts/state/mirror.ts';
import { rulesOf } from '../../../../../gateway/features/reports/index.ts';
import { Site } from '../site.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const PLACES = { n1: 'North', n2: 'north', s1: 'South' };
const KINDS = [{ forMs: HOUR }, { between: '00:00-24:00' }];
let site: Site;

const rule = () => site.service.state.rules.get('rule')!;
const silenced = () => [...site.devices.keys()].filter((name) => isSilenced(rule(), name, site.clock.wallMs()));
const silence = (request: AlertSilenceRequest, sees?: Sees) =>
  site.settle(site.service.silence('rule', request, 'ada', sees));
const unsilence = (which: object, sees?: Sees) => site.settle(site.service.unsilence('rule', 'ada', which, sees));
const scope = (devices: string[], listed = ''): Sees =>
  Object.assign((name: string) => devices.includes(name), { location: (name: string) => name === listed });

async function rename(from: string, to: string, devices: string[]): Promise<void> {
  const change = { kind: 'location', from, to, by: 'ada' } as const;
  const before = silenced();
  await site.settle(site.service.collections.move({ ...change, keepsFrom: true }));
  for (const device of devices) {
    await site.label(device, { location: to });
    expect(silenced()).toEqual(expect.arrayContaining(before));
  }
  await site.settle(site.service.collections.move(change));
}

beforeEach(async () => {
  site = await Site.start(['gateway-1']);
  for (const [device, location] of Object.entries(PLACES)) {
    await site.label(device, { location });
    site.send(device, { temperature: 4 });
  }
  await site.add({ when: 'temperature > 8' });
});
afterEach(() => site.stop());

it.each(KINDS)('covers the devices that are in the location at the time: %o', async (kind) => {
  await silence({ ...kind, location: 'NORTH' });
  for (const device of Object.keys(PLACES)) site.send(device, { temperature: 9 });
  await site.pass(2_000);
  expect(site.sent.map(({ device }) => device)).toEqual(['s1']);
  await site.label('n1', { location: 'South' });
  await site.pass(2_000);
  expect(site.sent.map(({ device }) => device)).toEqual(['s1', 'n1']);
  await site.label('s1', { location: 'North' });
  expect(silenced()).toEqual(['n2', 's1']);
});

it.each(KINDS)('replaces and ends the silence of one location, ignoring case: %o', async (kind) => {
  for (const location of ['North', 'South', 'NORTH']) await silence({ ...kind, location });
  expect([...rule().silences, ...(rule().recurringSilences ?? [])]).toHaveLength(2);
  await unsilence({ between: kind.between, location: 'north' });
  expect(silenced()).toEqual(['s1']);
  await unsilence({ between: kind.between });
  expect(silenced()).toEqual([]);
});

it('stores the pattern and the location apart', async () => {
  await silence({ forMs: HOUR, location: 'North' });
  expect(rule().silences).toMatchObject([{ device: '*', location: 'North' }]);
});

it('silences nothing while the locations are not loaded', async () => {
  await silence({ forMs: HOUR, location: 'North' });
  const labels = { isLoaded: false };
  const mirror = new Mirror({ ...site, log: undefined as never, labels, factsOf: () => ({ location: 'North' }) });
  mirror.load(site.service.engine.mirror.essentials(), 1);
  const isMuted = () => isSilenced(mirror.rules.get('rule')!, 'n1', site.clock.wallMs());
  expect(isMuted()).toBe(false);
  labels.isLoaded = true;
  expect(isMuted()).toBe(true);
});

it('refuses a location for a rule about nodes', async () => {
  await site.add({ when: 'node down', replace: true });
  await expect(silence({ forMs: HOUR, location: 'North' })).rejects.toThrow('Only a rule about devices');
});

it('covers an excursion that is reported after an outage', async () => {
  site.clock.setWallMs(site.clock.wallMs() + 2 * HOUR);
  await silence({ forMs: HOUR, location: 'North' });
  site.clock.setWallMs(site.clock.wallMs() + 15 * MINUTE);
  await site.pass(1_000);
  for (const device of ['n1', 's1'])
    for (const [at, temperature] of [4, 12, 4].entries())
      site.send(device, { temperature }, { waitedMs: (3 - at) * 10 * MINUTE });
  await site.pass(10_000);
  expect(site.sent.filter(({ isPast, devices }) => isPast && devices[0]).map(({ device }) => device)).toEqual(['s1']);
});

it.each(KINDS)('follows a rename and a merge of its location: %o', async (kind) => {
  await silence({ ...kind, location: 'north' });
  await rename('North', 'East', ['n1', 'n2']);
  await rename('East', 'EAST', ['n1', 'n2']);
  expect([...rule().silences, ...(rule().recurringSilences ?? [])]).toMatchObject([{ location: 'EAST' }]);
  expect(silenced()).toEqual(['n1', 'n2']);
  await rename('east', 'South', ['n1', 'n2']);
  expect(silenced()).toEqual(['n1', 'n2', 's1']);
});

it('keeps its location when its device is renamed', async () => {
  await silence({ forMs: HOUR, device: 'n1', location: 'North' });
  expect(silenced()).toEqual(['n1']);
  await site.moveDevice('n1', 'n9');
  expect(rule().silences).toMatchObject([{ device: 'n9', location: 'North' }]);
});

it('lets a user silence and unsilence a whole location of their scope, and shows no other', async () => {
  const manager = scope(['n1', 'n2'], 'North');
  await silence({ forMs: HOUR, location: 'South' });
  const view = await silence({ forMs: HOUR, location: 'North' }, manager);
  expect(view.silences).toMatchObject([{ location: 'North' }]);
  expect(JSON.stringify(view)).not.toMatch(/south/i);
  await unsilence({}, manager);
  expect(silenced()).toEqual(['s1']);
});

it('lets a user silence only their own devices in any other location', async () => {
  const fitter = scope(['n1', 's1']);
  await silence({ forMs: HOUR, location: 'North' }, fitter);
  expect(silenced()).toEqual(['n1']);
  await silence({ forMs: HOUR, location: 'North' });
  const view = await unsilence({ location: 'North' }, fitter);
  expect([view.silences.map(({ device }) => device), silenced()]).toEqual([['n1'], ['n1', 'n2']]);
  expect(JSON.stringify(view)).not.toMatch(/north/i);
});

it('answers alike for a hidden location and an unknown one', async () => {
  const manager = scope(['n1', 'n2'], 'North');
  for (const location of ['South', 'Nowhere'])
    for (const change of [() => silence({ forMs: HOUR, location }, manager), () => unsilence({ location }, manager)])
      await expect(change()).rejects.toThrow('No rule of this name watches such a device of yours.');
});

it('names the location in the notice of a long silence by staff', () => {
  const about = { site: 'home', contact: 'owner', by: 'ben', atMs: 0 };
  const notice = silenceNotice(rule(), { forMs: 24 * HOUR, location: 'North' }, about);
  expect(notice?.notification.summary).toContain('ben silenced the alarm “rule” in North for');
});

it('appears in the monthly records of the devices in the location, through its rename', async () => {
  const startMs = site.clock.wallMs();
  await silence({ forMs: HOUR, location: 'North', reason: 'refit' });
  await rename('North', 'East', ['n1', 'n2']);
  await site.pass(2_000);
  await unsilence({ location: 'East' });
  const past = await site.settle(site.service.past([]));
  const movedMs = past.silences.find(({ location }) => location === 'East')!.fromMs + 1;
  const places = [
    { device: 'n1', location: 'north', fromMs: 0, toMs: movedMs },
    { device: 'n1', location: 'East', fromMs: movedMs, toMs: ALL_TIME.toMs },
    { device: 's1', location: 'South', ...ALL_TIME },
  ];
  const month = { fromMs: startMs - HOUR, toMs: startMs + 2 * HOUR };
  const silences = past.silences.map((each) => RECORDS.silence.parse(each));
  const logOf = (device: string) => rulesOf([{ ...past, silences, places, device, ...month }], month).silences();
  expect(logOf('s1')).toEqual([]);
  expect(logOf('n1').map(({ text }) => text)).toEqual(['“rule” is silenced: refit', 'A silence of “rule” ended']);
  expect(logOf('n1')[1]!.atMs).toBeGreaterThan(movedMs + 1_000);
  expect(logOf('n1')[1]!.atMs).toBeLessThan(startMs + MINUTE);
});

it('refuses a mistyped location', async () => {
  await expect(silence({ forMs: HOUR, location: 'Nroth' })).rejects.toThrow('No device is in the location Nroth.');
  await silence({ forMs: HOUR, location: 'North' });
  await expect(unsilence({ location: 'Nroth' })).rejects.toThrow('no such silence in Nroth');
});
