import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { fnv1a } from '../../core/protocol/index.ts';
import { replay } from '../../gateway/features/alerts/past/replay.ts';
import { migratedAlertsFile } from '../../migrations/alerts.ts';
import { migratedEntries } from '../../migrations/kv.ts';
import { Site } from '../gateway/features/alerts/site.ts';

/** What 0.7.0 stored while `frost` was firing for `a` (acknowledged) and `b` (silenced), and `warm` was silenced in North. */
const OLD = JSON.parse(readFileSync(new URL('alerts-0.7.0.json', import.meta.url), 'utf8'));
const COLD = { temperature: 1, humidity: 50 };

function migrated(key: string, record: object) {
  const once = migratedEntries([{ key: `lattice/alerts/v1/${key}`, value: JSON.stringify(record) }]);
  expect(migratedEntries(once)).toEqual(once);
  return JSON.parse(once[0]!.value);
}

it('keeps alerting from its own file without a quorum, and rejoins without a repeat or an all-clear', async () => {
  const site = await Site.start([], { hasAuditLog: false });
  onTestFinished(() => site.stop());
  site.clock.setWallMs(OLD.wallMs);
  for (const { key, value } of migratedEntries(OLD.kv)) await site.settle(site.group.put(key, value));
  site.disks.set('gateway-2', JSON.stringify(migratedAlertsFile(OLD.file)));
  for (const device of ['a', 'b'])
    site.devices.set(device, { site: 'home', device, lastSeenMs: OLD.wallMs, metrics: COLD } as never);
  site.cutOff.add('gateway-2');
  site.boot('gateway-2');
  const news = () => site.sent.map(({ state, rule, device }) => `${state} ${rule} ${device}`);
  await site.pass(20_000);
  for (const device of ['a', 'b', 'c']) site.send(device, COLD);
  await site.pass(5_000);
  expect(news()).toEqual(['firing frost c']);

  site.cutOff.clear();
  await site.pass(20_000);
  const { active } = await site.settle(site.service.view(undefined, 'metric'));
  expect(active.toSorted((a, b) => a.device.localeCompare(b.device))).toMatchObject([
    { device: 'a', ack: { by: 'ada' }, text: expect.stringContaining('Temperature is 1 °C') },
    { device: 'b', isSilenced: true },
    { device: 'c' },
  ]);
  for (const device of ['a', 'c']) site.send(device, { temperature: 25, humidity: 50 });
  await site.pass(5_000);
  expect(news().slice(1).sort()).toEqual(['firing warm c', 'resolved frost a', 'resolved frost c']);
  expect(site.errors).toEqual([]);
  const { keyValues } = await site.settle(site.group.range({ prefix: 'lattice/alerts/' }));
  expect(migratedEntries(keyValues)).toEqual(keyValues);
});

it('leaves no disguise, and migrates a file once', () => {
  const file = migratedAlertsFile({ ...OLD.file, base: OLD.file.records });
  for (const old of ['needs ', ',@north', '?*', 'condition met']) {
    expect(JSON.stringify(OLD.file)).toContain(old);
    expect(JSON.stringify(file)).not.toContain(old);
  }
  expect(migratedAlertsFile(file)).toBe(file);
});

it('gives the absent fields of a rule their old meaning, and keeps the hash that open alerts have', () => {
  const device = '?a*,!a9,@Cold%20room,=type%3Dchest';
  const when = '"mode == \teco\t or t > 1" == "needs a newer Lattice"';
  expect(migrated('rules/a', { when, device, silences: [{ device: '*', untilMs: 5 }] })).toEqual({
    when: 'mode == "eco" or t > 1',
    syntax: 2,
    selector: { devices: ['a*'], exclude: ['a9'], locations: ['Cold room'], where: ['type=chest'] },
    selection: fnv1a(device),
    ackForMs: 0,
    silences: [{ device: '*', sinceMs: 0, untilMs: 5 }],
  });
});

it.each([
  { when: 'silent', silences: [] },
  { when: 'silent', device: '*,@%', silences: [] },
])('leaves the damaged rule %j as it is', (rule) => expect(migrated('rules/a', rule)).toEqual(rule));

it.each([
  ['t > 1', { detail: 'T is 9', cause: { breaches: [] } }, { detail: 'T is 9' }],
  ['t > 1', { end: { isGone: true, detail: 'was put away' } }, { end: { isGone: true, reason: 'away' } }],
  ['t > 1', { end: { atMs: 9 }, closed: { lastMs: 1 } }, { end: { atMs: 9 } }],
  [
    'node down',
    { detail: 'pi-2 is down (broker-2 is unreachable). The gateways have lost their quorum' },
    { detail: expect.any(String), cause: { machine: 'pi-2', faults: ['quorum'] } },
  ],
  [
    '"automation fault" == "needs Lattice 0.4"',
    { detail: 'Broken.', cause: { automation: [{ kind: 'released', text: 'Broken' }] } },
    { cause: { automation: [{ kind: 'note', text: 'Broken' }] } },
  ],
])('converts an alert of %s: %j', (when, alert, expected) => {
  expect(migrated('state/a/0', { when, alerts: [['broker-2', alert]] }).alerts).toEqual([['broker-2', expected]]);
});

it('shows an event without facts as it was sent', () => {
  const notification = { summary: '12 devices recovered: a; 2 still firing' };
  expect(migrated('events/1', { notification, isJoin: true })).toEqual({
    notification: { ...notification, facts: { kind: 'notice', remaining: 2 } },
    isTransient: true,
  });
});

it("keeps a staff user's contact limited", () => {
  expect(migrated('contacts/a', { secret: '', staffSecret: 's' })).toEqual({ secret: 's', isLimited: true });
  expect(migrated('contacts/a', { secret: 's', user: 'ada' })).toEqual({ secret: 's', user: 'ada' });
});

it('replays the selectors and silences of old audit entries', () => {
  const silence = (location: string) => ({ device: `*,@${location.toLowerCase()}`, location, untilMs: 99 });
  const changes = Object.entries({
    'alert.add': [{ when: 't > 1', device: '?a*,=type%3Dchest' }],
    'alert.silence': [silence('North'), silence('South'), silence('East')],
    'alert.unsilence': [{ devices: ['a1', '*,@north'] }, { device: '*,@east', location: 'EAST' }],
  })
    .flatMap(([act, all]) => all.map((details) => ({ act, details: { name: 'warm', ...details } })))
    .map((change, at) => ({ ...change, atMs: at + 1 }));
  expect(replay(changes, [], [], [])).toMatchObject({
    rules: [{ selector: { devices: ['a*'], where: ['type=chest'] } }],
    silences: [
      { device: '*', location: 'North', toMs: 5 },
      { device: '*', location: 'South', toMs: 99 },
      { device: '*', location: 'East', toMs: 6 },
    ],
  });
});
