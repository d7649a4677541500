import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { createInputs, inputsSchema } from '../../../../core/inputs/index.ts';
import { countWork, FeedMessages } from '../../../../core/protocol/index.ts';
import { SharedStore } from '../../../../gateway/devices/live-state/index.ts';
import { DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';
import { DedupIndex, Tally } from '../../../../gateway/pipeline/accounting/index.ts';
import { RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { CrashGuard, Intake } from '../../../../gateway/pipeline/ingest/index.ts';
import { SeriesTable, type Stage } from '../../../../gateway/series/index.ts';
import { decoder, NOW_MS, summary } from '../../../core/inputs/support.ts';
import { allocatedBytes } from '../../../support/allocated.ts';
import { type CostlyMessage, deviceList, sharedAvailability, times } from '../../../support/costly-messages.ts';
import { MemoryLog } from '../../../support/memory-log.ts';
import { folder, gateway } from '../../cluster/crdt/gateways.ts';

const MB = 1_000_000;
const HOUR_MS = 3_600_000;
const HUB = 'zigbee2mqtt/hub/zigbee2mqtt';
const BAROMETER = { model: 'm', exposes: [{ type: 'numeric', property: 'pressure', unit: 'kPa' }] };
const aliases = { 'mesh/zigbee': 'zigbee2mqtt' };
const observer = { isTracing: false, decoded() {}, buffered() {} };
const clock = new VirtualClock(NOW_MS + 9 * HOUR_MS);
const reading = (value: number): CostlyMessage => ({ topic: 'mesh/v1/home/d/state', payload: `{"a":${value}}` });

async function declaring(directory?: string) {
  const [shared, store] = [await gateway('a', directory ?? (await folder())), new SharedStore(clock)];
  store.open(shared);
  const decode = decoder({}, store);
  const send = ({ topic, payload }: CostlyMessage, atMs = 0) =>
    summary(decode(topic, payload, { account: 'hub', receivedMs: NOW_MS + atMs }));
  const documents = () =>
    [...shared.state.docs('input')].filter((doc) => [...doc.leaves()].some(({ value }) => value !== undefined)).length;
  return { shared, store, send, documents };
}

describe("zigbee2mqtt's device list", () => {
  const state = (device: string) => ({ topic: `zigbee2mqtt/${device}`, payload: '{"pressure":99}' });
  const OFFLINE = { topic: 'zigbee2mqtt/bridge/state', payload: 'offline' };

  test('is rejected with 20,000 names before anything is declared, and works with 4,000', async () => {
    const { send, documents } = await declaring();
    const [huge, large] = [deviceList(20_000, 'd', BAROMETER), deviceList(4_000, 'd', BAROMETER)];
    expect(allocatedBytes(() => send(large))).toBeLessThan(120 * MB);
    expect(() => send(huge)).toThrow(/20000 devices; the limit is 4096/);
    expect(documents()).toBe(4_000);
    expect(allocatedBytes(() => times(4_000, (nth) => send(state(`d${nth}`))))).toBeLessThan(200 * MB);
    expect(send(state('d3999'))).toEqual([['d3999', { pressure: 990 }]]);
    expect(send(OFFLINE)).toHaveLength(4_000);
  });

  test("frees the list that it replaces, but keeps a member's units for replayed messages", async () => {
    const { send, documents } = await declaring();
    send(deviceList(50, 'a', BAROMETER));
    send(state('a0'), 1);
    for (const atMs of [2, 3, 4]) send(deviceList(50, `${atMs}-`, BAROMETER), atMs);
    expect([documents(), send(state('a0'), 1)]).toEqual([51, [['a0', { pressure: 990 }]]]);
    send(deviceList(0), 3);
    expect(documents()).toBe(51);
    send(deviceList(0), 2 * HOUR_MS);
    expect(documents()).toBe(0);
  });

  test('frees what release 0.3.0 left in the data folder, and keeps its members', async () => {
    const directory = await folder();
    const { store, shared } = await declaring(directory);
    for (const device of ['d0', 'd1', ...times(100, String)]) store.set(`${HUB}\0${device}`, 'properties', {});
    for (const device of ['d0', 'd1']) store.set(`${HUB}\0${device}`, 'isMember', true);
    store.set(HUB, 'members', Object.entries({ d0: false, d1: true }));
    await shared.stop();
    const { send, documents } = await declaring(directory);
    send(deviceList(2));
    expect([documents(), send(OFFLINE)]).toEqual([3, [['d0', 'offline']]]);
  });
});

describe('Home Assistant discovery', () => {
  const entity = (nth: number) => ({
    topic: `homeassistant/sensor/e${nth}/config`,
    payload: JSON.stringify({ stat_t: `s/${nth}`, avty_t: 'hub/alive', dev: { ids: `d${nth}` } }),
  });

  test('rejects 1,000 components with 1,500 shared topics before expanding them, and takes them with 3', async () => {
    // Take the smallest of three measurements, since any one can include unrelated heap growth. Each uses a new decoder, so expanding the
    // topics would show in all three.
    const decoders = [await declaring(), await declaring(), await declaring()] as const;
    // Built outside the measurement: once other tests have filled V8's table of object shapes, that alone allocates over 10 MB.
    const message = sharedAvailability();
    const bytes = decoders.map(({ send }) =>
      allocatedBytes(() => expect(() => send(message)).toThrow(/budget in its components/)),
    );
    expect(Math.min(...bytes)).toBeLessThan(10 * MB);
    expect(decoders.map(({ documents }) => documents())).toEqual([0, 0, 0]);
    const [{ send }] = decoders;
    send(sharedAvailability(1_000, 3));
    expect(send({ topic: 's/999', payload: '1' })).toEqual([['big', { c999: 1 }]]);
  });

  test("reads few of a shared topic's slots for a new or repeated message, and reuses freed ones", async () => {
    const { send, store } = await declaring();
    times(500, (nth) => send(entity(nth)));
    const get = vi.spyOn(store, 'get');
    for (const nth of [500, 250]) send(entity(nth));
    expect(get.mock.calls.length).toBeLessThan(300);
    get.mockRestore();
    times(500, (nth) => send({ ...entity(nth), payload: '' }));
    for (const nth of [600, 500]) for (const each of [entity(nth), { topic: `s/${nth}`, payload: '1' }]) send(each);
    expect(store.get('homeassistant/hub/hub', '501/hub/alive')).toBeUndefined();
    expect(Object.fromEntries(send({ topic: 'hub/alive', payload: 'offline' }))).toEqual({
      d500: 'offline',
      d600: 'offline',
    });
  });

  test('removes an entity that release 0.3.0 declared', async () => {
    const { send, store } = await declaring();
    send(entity(0));
    store.set('homeassistant/hub/hub', 'config/sensor/e0', ['s/0', 'hub/alive']);
    send({ ...entity(0), payload: '' });
    expect(send({ topic: 's/0', payload: '1' })).toEqual([]);
  });
});

test("an account's declarations have a share, to which other gateways' writes count", async () => {
  const { store, shared } = await declaring();
  // Stopped, so that the test writes nothing to the disk.
  await shared.stop();
  const value = 'x'.repeat(65_500);
  times(1_024, (nth) => shared.write({ collection: 'input', key: `homie/hub/${nth}`, leaf: '=a' }, value));
  expect(() => store.set('esphome/hub/new', 'a', 1)).toThrow(/An account may declare/);
  store.set('esphome/other/new', 'a', value);
  times(2, (nth) => store.set(`homie/hub/${nth}`, 'a', undefined));
  store.set('esphome/hub/new', 'a', 1);
});

describe('a batch', () => {
  function ingesting(apply: Stage['apply'] = () => {}, guard?: CrashGuard, store?: SharedStore) {
    const table = new SeriesTable();
    const unnumbered = { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 };
    const result = { buffered: 0, refused: [] as string[] };
    observer.isTracing = false;
    const intake = new Intake(
      {
        guard,
        clock,
        table,
        buffer: new RecordBuffer({ log: new MemoryLog(), clock }),
        dedupIndex: new DedupIndex(),
        tally: new Tally({ written: { stored: 0, rejected: 0 }, unnumbered }),
        registry: new DeviceRegistry(table),
        decoding: { site: 'home', timeZone: 'UTC', inputs: createInputs(inputsSchema.parse({ aliases }), store) },
        observer,
        stages: [{ apply }],
        onBuffered: (_, from, to) => {
          result.buffered += to - from;
        },
        onRefused: ({ error }) => result.refused.push(error.message),
      },
      0,
    );
    return async (list: CostlyMessage[]) => {
      const receipt = { shard: 0, receivedMs: NOW_MS, isClockSynced: true, account: 'hub' };
      const messages = FeedMessages.of(
        list.map(({ topic, payload }, offset) => ({
          ...receipt,
          offset,
          sequence: offset,
          topic,
          payload: Buffer.from(payload),
        })),
      );
      const shards = [{ counts: undefined as never, replayEnd: 0, inheritedEnd: 0, resumedMs: NOW_MS + 1 }];
      await intake.takeBatch(
        { origin: 'b', messages, eras: undefined, shards, backlogEndMs: 0 },
        new AbortController().signal,
      );
      return result;
    };
  }

  test('of large messages yields to the event loop, and loses no reading', async () => {
    const work = [countWork()];
    let turn = setImmediate(function note() {
      work.push(countWork());
      turn = setImmediate(note);
    });
    const list = deviceList();
    const result = await ingesting()(times(6, (nth) => [list, reading(nth)]).flat());
    clearImmediate(turn);
    expect(result).toEqual({ buffered: 6, refused: times(6, () => expect.stringContaining('20000 devices')) });
    expect(Math.max(...work.map((each, nth) => (work[nth + 1] ?? countWork()) - each))).toBeLessThan(
      2 * list.payload.length,
    );
  });

  test('declares a long list in several turns, and all of it before the next message', async () => {
    const { store, documents } = await declaring();
    const [declared, values] = [new Set<number>(), [] as unknown[]];
    let turn = setImmediate(function note() {
      declared.add(documents());
      turn = setImmediate(note);
    });
    const take = ingesting((batch, index) => void values.push(batch.value(index, 0)), undefined, store);
    const list = { ...deviceList(500, 'd', BAROMETER), topic: 'mesh/zigbee/bridge/devices' };
    await take([list, { topic: 'mesh/zigbee/d499', payload: '{"pressure":99}' }]);
    clearImmediate(turn);
    expect([[...declared].slice(0, 2), values]).toEqual([[200, 400], [990]]);
  });

  test('takes a half invalid backfill in slices, each reading once even if a trace starts', async () => {
    const pack = times(2_100, (v) => ({ n: 'a', t: NOW_MS / 1_000 + (v % 2 ? 1e6 : v - 5_000), v }));
    const [batches, values] = [new Set(), [] as unknown[]];
    const take = ingesting((batch, index) => {
      batches.add(batch);
      observer.isTracing = true;
      values.push(batch.value(index, 0));
    });
    const result = await take([{ topic: 'mesh/v1/home/d/backfill', payload: JSON.stringify(pack) }, reading(2_100)]);
    expect(result).toEqual({ buffered: 1_051, refused: times(1_050, () => expect.stringContaining('ahead')) });
    expect(values).toEqual(times(1_051, (nth) => 2 * nth));
    expect(batches.size).toBe(21);
  });

  test('yields to the event loop while it decodes a long backfill, and rejects all of it for a late fault', async () => {
    let turns = 0;
    let turn = setImmediate(function note() {
      turns++;
      turn = setImmediate(note);
    });
    const pack = [...times(3_000, (v) => ({ n: 'a', t: -v, v })), { bver: 99 }];
    const result = await ingesting()([{ topic: 'mesh/v1/home/d/backfill', payload: JSON.stringify(pack) }, reading(0)]);
    clearImmediate(turn);
    expect(result).toEqual({ buffered: 1, refused: [expect.stringContaining('version 99')] });
    expect(turns).toBeGreaterThanOrEqual(3);
  });

  test('that throws on the fast path is retried once, and rejects only the cause', async () => {
    const take = ingesting((batch, index) => {
      if (batch.value(index, 0) === 2) throw new TypeError('a stage failed');
    });
    await expect(take(times(4, reading))).rejects.toThrow();
    expect(await take(times(4, reading))).toEqual({ buffered: 3, refused: ['a stage failed'] });
  });

  test('rejects a message during which the process ended twice, but not by a power cut', async () => {
    const crashesPath = join(await folder(), 'crashes');
    let atCrash = '';
    const apply: Stage['apply'] = (batch, index) => {
      if (batch.value(index, 0) === 0) atCrash = readFileSync(crashesPath, 'utf8');
    };
    const restart = (boot = 'first') => ingesting(apply, new CrashGuard(crashesPath, boot))(times(3, reading));
    for (const hasCrashed of [false, true]) {
      expect([await restart(), existsSync(crashesPath)]).toEqual([{ buffered: 3, refused: [] }, hasCrashed]);
      writeFileSync(crashesPath, atCrash);
    }
    expect(await restart()).toEqual({ buffered: 2, refused: [expect.stringContaining('crashed the gateway 2 times')] });
    for (const boot of ['second', 'third', 'fourth']) {
      expect([await restart(boot), existsSync(crashesPath)]).toEqual([{ buffered: 3, refused: [] }, false]);
      writeFileSync(crashesPath, atCrash);
    }
  });
});
