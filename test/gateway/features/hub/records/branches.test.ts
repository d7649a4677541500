import { expect, it } from 'vitest';
import { billOf, pricesOf, SpotPrices } from '../../../../../core/history/costs/index.ts';
import { ALL_TIME } from '../../../../../core/history/index.ts';
import { recordsSectionSchema } from '../../../../../core/hub/records.ts';
import { digestOf, hashOf, LAST_KEY } from '../../../../../core/hub/state.ts';
import { displayUnit } from '../../../../../core/protocol/units/index.ts';
import { State } from '../../../../../gateway/cluster/crdt/core/index.ts';
import type { Branch } from '../../../../../gateway/features/hub/receiver.ts';
import { RecordStore } from '../../../../../gateway/features/hub/records/store.ts';
import { recordsOf } from '../../../../../gateway/features/hub/records/view.ts';
import { logsOf, rulesOf } from '../../../../../gateway/features/reports/index.ts';

const day = (date: number): number => Date.UTC(2026, 0, date);
const MONTH = { fromMs: day(1), toMs: day(31) };
const FIRST: Branch = { id: 'a', installation: 'one', others: [] };
const RESTORED: Branch = { id: 'b', installation: 'one', others: [[day(10), day(20)]] };
const REINSTALLED: Branch = { id: 'c', installation: 'two', others: [[day(3), day(20)]] };
const RENAME = { 'move/1': { from: 'room', to: 'dairy', atMs: day(12), names: [['room', 'dairy']] } };

const event = (date: number, device = 'room') => ({
  [`event/${date}`]: {
    sequence: date,
    notification: { rule: 'warm', state: 'firing', devices: [device], count: 1, sinceMs: day(date), atMs: day(date) },
  },
});
const note = (date: number, device = 'room') => ({
  [`note/${date}`]: { id: `${date}`, device, atMs: day(date), createdAtMs: day(date), text: 'a\u001bb', by: 'cook' },
});
const settings = (amount: number, limit: number, device = 'room') => ({
  'price/1': { device, metric: 'energy', from: '2026-01-01', amount, currency: 'EUR', per: 'kWh' },
  'rule/1': {
    ...ALL_TIME,
    name: 'warm',
    rank: 0,
    selector: { devices: [device], exclude: [], locations: [] },
    checks: [{ inputs: [{ metric: 'temperature' }], operator: '>', limit }],
  },
});

function startHub(bytesMax = 1e6) {
  const clock = { nowMs: 0, wallMs: () => clock.nowMs };
  const state = new State({ replica: 'hub/a', stampMs: clock.wallMs });
  const storeOf = (site: string) =>
    new RecordStore({ state, write: (place, value) => void state.write(place, value) }, site);
  const store = storeOf('shop');
  function send(date: number, branch: Branch, items: object[], more = {}): void {
    clock.nowMs = day(date);
    const set = items.flatMap(Object.entries);
    const digest = digestOf(set.map(([key, item]) => hashOf(key, JSON.stringify(item)))).readUInt32BE();
    const end = { digest, cursor: 0, sequence: date, sinceMs: 0, ...more };
    store.apply(
      branch,
      recordsSectionSchema.parse({ set, range: ['', LAST_KEY], end }),
      clock.nowMs,
      bytesMax,
      () => 'd1',
    );
  }
  async function read(device = 'room', site = 'shop') {
    const records = recordsOf(storeOf(site), { clock, timeZone: 'UTC', device() {} } as never);
    const logs = await logsOf(records, { ...MONTH, device, timeZone: 'UTC', metrics: [] });
    const meter = { device, metric: 'energy', unit: 'kWh', kind: 'total' };
    const bill = billOf(pricesOf((await records.prices()) ?? [], meter), meter, 'UTC', new SpotPrices(() => []));
    // One kWh a day.
    bill.onShare(day(1), day(31), 30, day(31));
    const [events, notes] = [logs.alerts, logs.notes].map(({ entries }) =>
      entries.map(({ atMs }) => new Date(atMs).getUTCDate()),
    );
    const metric = { ...MONTH, field: 'temperature', label: '', unit: displayUnit('metric', 'temperature', 'Cel') };
    const { limits } = rulesOf(records.pasts({ ...MONTH, device }), MONTH).limitsOf(metric, undefined);
    return { events, notes, limits, cost: bill.close({ amount: 30, notes: new Set() } as never)[0], logs };
  }
  return { store, clock, send, read };
}

it('keeps the past of a reinstalled site', async () => {
  const { send, read, store } = startHub();
  send(20, FIRST, [event(5), note(6), settings(1, 8)]);
  send(21, REINSTALLED, []);
  send(25, REINSTALLED, [event(22), settings(2, 5)]);
  expect(await read()).toMatchObject({
    events: [5, 22],
    notes: [6],
    cost: 19 + 11 * 2,
    limits: [
      { value: 8, during: [[day(1), day(20)]] },
      { value: 5, during: [[day(20), day(31)]] },
    ],
  });
  store.noteMoved('room', 'dairy');
  send(26, REINSTALLED, [RENAME]);
  expect((await read()).events).toContain(5);
  expect(await read('room', 'barn')).toMatchObject({ events: [], notes: [], limits: [], cost: null });
});

it('keeps what a backup lacks, under the name that the backup has', async () => {
  const { send, read, store } = startHub();
  const backup = [event(5), note(6), settings(1, 8)];
  send(9, FIRST, backup);
  store.noteMoved('room', 'dairy');
  send(20, FIRST, [RENAME, event(15, 'dairy'), note(6, 'dairy'), note(16, 'dairy'), settings(2, 8, 'dairy')]);
  expect(await read('dairy')).toMatchObject({ events: [5, 15], cost: 60 });
  store.noteMoved('dairy', 'room');
  send(21, RESTORED, backup);
  expect(await read()).toMatchObject({ events: [5, 15], notes: [6, 16], cost: 19 * 2 + 11 });
  expect((await read()).limits).toEqual([{ operator: '>', value: 8, rule: 'warm' }]);
  send(22, RESTORED, [settings(3, 8)]);
  expect(await read()).toMatchObject({ notes: [16], cost: 20 * 3 + 10 * 2 });
});

it('forgets a merge that a restore loses', async () => {
  const { send, read, store } = startHub();
  send(9, FIRST, [event(5), settings(1, 8)]);
  store.noteMoved('room', 'dairy');
  send(20, FIRST, [RENAME, settings(1, 8, 'dairy')]);
  send(23, RESTORED, [event(5), event(22), settings(1, 8)]);
  expect([await read(), await read('dairy')]).toMatchObject([{ events: [5, 22], cost: 30 }, { events: [] }]);
});

it('follows a rename that comes back with a second restore', async () => {
  const { send, read, store } = startHub();
  store.noteMoved('room', 'dairy');
  send(20, FIRST, [event(5), RENAME, settings(1, 8, 'dairy')]);
  store.noteMoved('dairy', 'room');
  send(23, RESTORED, [event(22), settings(1, 8)]);
  send(25, { ...RESTORED, id: 'd', others: [[day(19), day(23)]] }, [RENAME, settings(1, 8, 'dairy')]);
  expect(await read('dairy')).toMatchObject({ events: [5, 22], cost: 30 });
});

it('has all of a restored site whose earlier branch never arrived whole', async () => {
  const { send, read } = startHub();
  send(9, FIRST, [event(5)], { cursor: 1 });
  send(21, RESTORED, [event(5), settings(1, 8)]);
  expect(await read()).toMatchObject({ events: [5], cost: 30 });
});

it('lists an acknowledgement once if both logs have it', async () => {
  const ack = (atMs: number) => ({ atMs, by: 'cook', text: '“warm” acknowledged' });
  const history = { events: [ack(day(5) + 20)], acks: [ack(day(2)), ack(day(5))], gaps: [[0, day(9)]], lost: [] };
  const { alerts } = await logsOf(
    { history: () => history, notes: () => [] } as never,
    { ...MONTH, timeZone: 'UTC' } as never,
  );
  expect(alerts.entries).toEqual([ack(day(2)), ack(day(5) + 20)]);
});

it('keeps an event that the site drops, changes or moves without its readings', async () => {
  const { send, read } = startHub();
  send(9, FIRST, [event(5), event(6)]);
  send(13, FIRST, [event(6, 'shed'), RENAME, note(7)]);
  expect(await read()).toMatchObject({ events: [5, 6], logs: { notes: { entries: [{ text: 'a b' }] } } });
});

it('restores the items from before a deletion, until that is dropped', async () => {
  const { send, read, store } = startHub();
  send(9, FIRST, [note(6), settings(1, 8)]);
  for (const amount of [2, 3]) send(10, FIRST, [note(7), settings(amount, 99)]);
  store.undo('d1');
  expect(await read()).toMatchObject({ notes: [6, 7], cost: 30, limits: [{ value: 8 }] });
  send(11, FIRST, []);
  store.drop('d1');
  store.undo('d1');
  expect(await read()).toMatchObject({ notes: [], cost: null });
});

it('says what is missing', async () => {
  const { send, read, clock } = startHub();
  const caveat = async () => (await read()).logs.alerts.caveat;
  send(5, FIRST, []);
  send(9, FIRST, [], { sinceMs: day(8) });
  expect(await caveat()).toBeUndefined();
  clock.nowMs = day(10);
  expect(await caveat()).toContain('as of 2026-01-09');
  send(20, FIRST, [], { cursor: 1 });
  expect(await caveat()).toContain('has yet to send');
  send(20, FIRST, [{ 'note/1': {} }], { sequence: 2_000, sinceMs: day(15) });
  expect(await caveat()).toMatch(/could not read.*gap from 2026-01-09 00:00 until 2026-01-15/);
});

it('makes room only by dropping events that arrived over 400 days ago', async () => {
  const { send, read } = startHub(63_000);
  const events = (from: number, length: number) => Array.from({ length }, (_, at) => event(from + at));
  send(21, FIRST, events(1, 20));
  expect(() => send(400, FIRST, events(100, 5))).toThrow('fill their room');
  expect((await read()).events).toHaveLength(20);
  send(430, FIRST, events(100, 5));
  expect((await read()).logs.alerts).toEqual({ entries: [], caveat: expect.stringContaining('only to 2026-01-21') });
});
