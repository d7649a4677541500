import { expect, it, onTestFinished, vi } from 'vitest';
import { createSigningKey } from '../../../core/auth/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { notesOf } from '../../../core/operations/settings.text.ts';
import { SETTINGS, type SettingsChange } from '../../../core/operations/settings.ts';
import { decodeMessage } from '../../../core/protocol/index.ts';
import { beginAuditLog } from '../../../gateway/cluster/audit-log/index.ts';
import { Collection } from '../../../gateway/collections/index.ts';
import { changePrices, PRICE_LIST, readPrices } from '../../../gateway/features/prices/prices.ts';
import { changeSettings, LiveSettings } from '../../../gateway/settings/index.ts';
import { KEYS, type SettingsConfig } from '../../../gateway/settings/record.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

const NOON_MS = Date.UTC(2026, 0, 1, 12);
const until = (check: () => unknown) => vi.waitFor(check, { interval: 1, timeout: 15_000 });

async function site(stored: Record<string, unknown> = {}) {
  const clock = new VirtualClock(NOON_MS);
  const store = new MemoryStore(clock);
  const group = new MemoryCoordinator(store);
  const log = { group, clock, author: { name: 'gateway', key: createSigningKey() } };
  await beginAuditLog(log);
  for (const [key, value] of Object.entries(stored)) await group.put(key, JSON.stringify(value));
  const start = async (id: string, yaml: Partial<SettingsConfig> = {}, hasQuorum = true, defaultZone = 'UTC') => {
    const config = { id, members: ['a', 'b'], retention: {}, ...yaml };
    const settings = new LiveSettings({ config, defaultZone, clock });
    onTestFinished(() => settings.stop());
    const own = new MemoryCoordinator(store);
    own.range = (range, options) =>
      hasQuorum || options?.consistency === 'serializable'
        ? group.range(range)
        : Promise.reject(new Error('no quorum'));
    await settings.open(own);
    return settings;
  };
  const a = await start('a');
  const set = (change: SettingsChange, at = clock) =>
    changeSettings({ ...log, clock: at, settings: a }, change, { by: 'ada' });
  return { a, clock, group, log, start, set };
}

it('follows a model on every gateway, and never shortens the retention unconfirmed', async () => {
  const { start, set } = await site();
  const b = await start('b');
  const random = seededRandom(54);
  const pick = <const T>(...values: T[]) => values[Math.floor(random.next() * values.length)] as T;
  const model: SettingsChange = {};
  const days = (value: unknown) => (typeof value === 'number' ? value : Number.POSITIVE_INFINITY);
  for (let step = 0; step < 60; step++) {
    const change = {
      timeZone: pick(null, 'Asia/Tokyo', 'Europe/Berlin'),
      retentionDays: pick<number | 'forever' | null>(null, 7, 90, 'forever'),
    };
    const confirm = pick(true, false);
    const outcome = await set({ ...change, confirm }).then(
      () => 'saved',
      ({ code }) => code,
    );
    expect(outcome).toBe(
      confirm || days(change.retentionDays) >= days(model.retentionDays) ? 'saved' : 'REFUSED_FOR_SAFETY',
    );
    if (outcome === 'saved') Object.assign(model, change);
    const expected = {
      timeZone: model.timeZone ?? 'UTC',
      retentionDays: model.retentionDays ?? undefined,
      trustedProxies: [],
    };
    await until(() => expect(b.current).toEqual(expected));
  }
});

it('does not take an empty copy for a site without settings', async () => {
  const { a, group, start } = await site();
  await until(() => expect(a.record.firstZone).toBe('UTC'));
  a.stop();
  await group.transaction({ compare: [], success: [{ op: 'delete', range: { key: KEYS.firstZone } }], failure: [] });
  expect((await start('b', {}, false)).state).toBe('unloaded');
});

it('starts from its copy without a quorum, but confirms no retention', async () => {
  const { start, set } = await site();
  await set({ timeZone: 'Asia/Tokyo', retentionDays: 7, confirm: true });
  const b = await start('b', {}, false);
  expect(b.view()).toMatchObject({ state: 'saved', settings: { timeZone: 'Asia/Tokyo' } });
  await expect(b.read()).rejects.toThrow('no quorum');
});

it("yields to another node's settings.yaml and deletes nothing when the key is removed", async () => {
  const { a, start, set } = await site();
  await set({ retentionDays: 7, confirm: true });
  await start('b', { retention: { readingsDays: 365 } });
  await until(() => expect([a.current.retentionDays, a.record.saved.retentionDays]).toEqual([365, 365]));
  expect(notesOf(a.view()).join()).toMatch(/fixed at 365 days by settings.yaml on b.*saved value, 365 days/);
  await expect(set({ retentionDays: 'forever' })).rejects.toThrow(/settings.yaml on b/);
  expect((await start('a', { members: ['a'] })).view().overrides).toEqual([]);
  await start('b');
  await until(() => expect(a.view()).toMatchObject({ overrides: [], settings: { retentionDays: 365 } }));
  await start('b', { retention: { readingsDays: 400 } });
  await until(() => expect(a.view().overrides).toHaveLength(1));
  expect((await set({ retentionDays: 400 })).saved).toEqual({ retentionDays: 400 });
});

it("keeps its first zone, whatever another machine's is", async () => {
  const { a, start, set } = await site();
  await until(() => expect(a.record.firstZone).toBe('UTC'));
  const b = await start('b', {}, true, 'Asia/Tokyo');
  expect(b.current.timeZone).toBe('UTC');
  await set({ timeZone: 'Europe/Berlin' });
  await set({ timeZone: null });
  expect(b.view(await b.read()).settings.timeZone).toBe('UTC');
});

it("keeps the zone that an offline gateway's settings.yaml fixed in 0.7.0, and its retention", async () => {
  const fixed = (name: string, value: unknown) => ({ name, value, key: name, node: 'b' });
  const { a, group, start, set } = await site({
    [KEYS.overrides('b')]: [fixed('timeZone', 'Europe/Oslo'), fixed('retentionDays', 365)],
    [KEYS.value('timeZone')]: 'Asia/Tokyo',
    [KEYS.value('retentionDays')]: 7,
    [KEYS.formerZones]: [{ timeZone: 'Asia/Dubai', untilMs: NOON_MS - 1 }],
  });
  const inForce = () => [a.current.timeZone, a.timeZoneAt(0), a.current.retentionDays];
  expect(inForce()).toEqual(['Europe/Oslo', 'Europe/Oslo', 365]);
  await until(async () => expect(await group.get(KEYS.value('timeZone'))).toBeUndefined());
  expect(inForce()).toEqual(['Europe/Oslo', 'Europe/Oslo', 365]);
  await set({ timeZone: 'Europe/Berlin' });
  expect((await start('b', {}, true, 'Europe/Oslo')).current.timeZone).toBe('Europe/Berlin');
});

it('ignores a damaged value, and keeps the others', async () => {
  const { a, group, set } = await site();
  await set({ timeZone: 'Asia/Tokyo' });
  await group.put(KEYS.value('retentionDays'), '0');
  await group.put(KEYS.value('trustedProxies'), '["10.0.0.0/0"]');
  await until(() => expect(a.record.unreadable).toHaveLength(2));
  expect(a.current).toEqual({ timeZone: 'Asia/Tokyo', trustedProxies: [] });
  await set({ retentionDays: null, trustedProxies: null });
  expect((await a.read()).unreadable).toEqual([]);
});

it('reads a local time in the zone of its receipt, also after a change under a fast clock', async () => {
  const { a, set } = await site();
  const payload = Buffer.from('{"ts":"2026-01-01T12:00:00","t":1}');
  const timeAt = (receivedMs: number) =>
    decodeMessage(
      { topic: 'mesh/v1/home/d/state', payload, receivedMs, account: 'd' },
      { site: 'home', timeZone: 'UTC', timeZoneAt: a.timeZoneAt },
    )[0]?.reading?.tsMs;
  await set({ timeZone: 'Europe/Berlin' });
  await until(() => expect([timeAt(NOON_MS - 1), timeAt(NOON_MS)]).toEqual([NOON_MS, NOON_MS - 3_600_000]));
  await set({ timeZone: 'Asia/Tokyo' }, new VirtualClock(Date.UTC(2030, 0)));
  await until(() => expect(a.timeZoneAt(NOON_MS)).toBe('Asia/Tokyo'));
});

it.each([
  ...[
    'farm.example',
    'ftp://x',
    'https://a:b@x',
    'https://x/?',
    'https://x/a"b',
    'https://x"y',
    'https://x//y',
    'https://x/api',
  ].map((publicUrl) => ({ publicUrl })),
  ...['*', 'null', 'x.example', 'https://*.example', 'https://x/app', 'https://a@x', 'file://x'].map((origin) => ({
    allowedOrigins: [origin],
  })),
  { trustedProxies: ['proxy.example'] },
  { trustedProxies: ['::/0'] },
  { timeZone: 'Berlin' },
  { timeZone: '+01:00' },
  { retentionDays: 0 },
])('refuses %j', (change) => {
  expect(SETTINGS.set.body.safeParse(change).success).toBe(false);
});

it('saves origins as browsers send them', () => {
  const { allowedOrigins } = SETTINGS.set.body.parse({
    allowedOrigins: ['HTTPS://App.Example:443/', 'http://[::1]:81'],
  });
  expect(allowedOrigins).toEqual(['https://app.example', 'http://[::1]:81']);
});

it('keeps concurrent prices, reads them without a quorum, and never takes damaged ones for none', async () => {
  const { a, group, log, start } = await site();
  const base = { quantity: 'gas' as const, currency: 'EUR', per: 'kWh', rates: [] };
  const add = (from: string, amount: number) =>
    changePrices(new Collection(PRICE_LIST, log), { act: 'price.set', details: {} }, (all) => [
      ...all,
      { ...base, from, amount },
    ]);
  await Promise.all([add('2026-02-01', 2), add('2026-01-01', 1)]);
  await add('2026-01-01', 3);
  expect(await readPrices(await start('b', {}, false))).toMatchObject([{ amount: 3 }, { amount: 2 }]);
  await group.put(KEYS.prices, '[{');
  expect(await readPrices(a)).toBeUndefined();
});
