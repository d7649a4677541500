import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { createInputs, inputsSchema, RuleHistory, ruleSchema } from '../../../../core/inputs/index.ts';
import {
  type ClockEra,
  FeedMessages,
  FIRST_RECEIVED,
  fnv1a,
  issuesWithRanges,
  shardOf,
} from '../../../../core/protocol/index.ts';
import { DedupIndex } from '../../../../gateway/pipeline/accounting/index.ts';
import { Decoder } from '../../../../gateway/pipeline/ingest/decoder.ts';
import { keyOf, type ShardProgress } from '../../../../gateway/pipeline/ingest/index.ts';
import { PLAN_LIMITS } from '../../../../gateway/pipeline/ingest/plans/plans.ts';
import { type ReadingBatch, SeriesTable } from '../../../../gateway/series/index.ts';
import { sweep } from '../../../support/tier.ts';

const NOW_MS = Date.UTC(2026, 2, 8, 6, 59);
const STATE = 'mesh/v1/home/d1/state';
const ERA: ClockEra = { run: 'r', tag: 1, fromMs: NOW_MS - 1_000, earliestMs: 0, offsetsMs: [], isOpen: true };
const ERAS = [ERA, { ...ERA, tag: 2, stepMs: -600_000 }];

interface Message {
  topic: string;
  payload: string;
  receivedMs?: number;
  /** For a message that was forwarded from another site: when that site first received it. */
  firstMs?: number;
  account?: string;
  eraTag?: number;
}

/** A decoder that records all its output. With tracing on, every message goes through the general decoder. */
function gateway({ isTracing = false } = {}) {
  const table = new SeriesTable();
  const dedupIndex = new DedupIndex();
  const counts = { stored: 0, plain: 0, duplicates: 0, rejected: 0, dropped: 0, lost: 0, overwritten: 0, uncertain: 0 };
  const shards = Array(64).fill({ counts, replayEnd: 50, inheritedEnd: 100, resumedMs: NOW_MS }) as ShardProgress[];
  const calls = { general: 0, inputs: 0 };
  const inputs = createInputs(inputsSchema.parse({}));
  const live: unknown[] = [];
  const repeated: unknown[] = [];
  const rowAt = (batch: ReadingBatch, at: number) => ({
    ...batch.reading(at),
    receivedMs: batch.receivedMs[at],
    flags: batch.flags[at] as number,
    metricCount: batch.shapes[at]?.metricCount,
    unavailable: batch.shapes[at]?.unavailable,
  });
  const decoder = new Decoder({
    table,
    dedupIndex,
    observer: { isTracing, decoded: () => {}, buffered: () => {} },
    decoding: {
      site: 'home',
      timeZone: 'America/New_York',
      trustedAccounts: ['admin'],
      inputs: (...args) => {
        calls.inputs++;
        return inputs(...args);
      },
    },
    onRepeated: ({ device }, verdict) => repeated.push([device, verdict]),
    registry: {
      noteUpdate: ({ reading, availability, meta }) => {
        calls.general++;
        const issues = reading && issuesWithRanges(reading);
        if (issues ?? availability ?? meta) live.push([issues, availability, meta]);
      },
      noteAvailability: (...args) => live.push(args),
      noteMeta: (...args) => live.push(args),
      remove: (site, device) => {
        live.push(['removed', device]);
        table.delete(table.rowOf(site, device));
      },
      noteBatch: (batch, from, to) => {
        // Ignore FLAGS.plain, because classification may set it before or after live state is updated.
        for (let at = from; at < to; at++) {
          const row = rowAt(batch, at);
          live.push({ ...row, flags: row.flags | 1, isPlain: true, units: batch.shapes[at]?.units });
        }
      },
    },
  });
  let offset = 0;
  const decode = (list: readonly Message[], rules = new RuleHistory()) => {
    const messages = FeedMessages.of(
      list.map(({ topic, payload, receivedMs = NOW_MS, firstMs, account = 'admin', eraTag }) => ({
        shard: topic.startsWith('mesh/') ? shardOf('home', topic.split('/')[3] as string) : fnv1a(topic) % 64,
        offset: offset++,
        sequence: 4_096 * offset,
        receivedMs,
        isClockSynced: true,
        eraTag,
        account,
        topic,
        payload: Buffer.from(payload),
        properties: firstMs === undefined ? undefined : FIRST_RECEIVED.encode(firstMs, receivedMs),
      })),
    );
    const fetched = { origin: 'b1', messages, eras: ERAS, rules, shards, backlogEndMs: NOW_MS + 20_000 };
    const { batch, eras, records, refusals } = decoder.decodeFetched(fetched, NOW_MS);
    const readings = batch.shapes.map((_, at) => ({ ...rowAt(batch, at), era: eras[at]?.tag }));
    for (const key of readings.flatMap((reading) => keyOf(reading) ?? [])) dedupIndex.take(key);
    return {
      readings,
      records,
      refusals: refusals.map(({ topic, error, tieBreak }) => [topic, error.code, error.message, tieBreak]),
      live: live.splice(0),
      repeated: repeated.splice(0),
      counts: { ...counts, ...decoder.counters },
    };
  };
  return { decode, calls, decoder, dedupIndex };
}

/** Topics and payload templates that get a cached plan. In a template, `#` is a number, `?` a boolean, `<word>` a header value. */
const PLANNED: [topic: string, form: string][] = [
  [STATE, '{"temperature":#,"humidity":#,"pressure":<large>}'],
  ['mesh/v1/home/d2/state', '{"ts":<ts>,"seq":<seq>,"boot":"<boot>","tq":"sync","temperature":#,"open":?}'],
  ['mesh/v1/home/d3/state', '{"boot":"<boot>","seq":<seq>,"a":?,"b":?,"c":?,"power":?,"2":#,"1":#}'],
  ['mesh/v1/home/d4/state', ' { "ts" : <ts>, "level" : #, "gone": null, "mode": "eco" }\n'],
  ['mesh/v1/home/d5/state', '{"in":{"temperature":{"value":#,"unit":"°F"}},"flow":{"value":#,"unit":"l"},"fan":"off"}'],
  ['mesh/v1/home/Living Room/state', '{"temperature":<large>,"temperature_unit":"K"}'],
  ['mesh/v1/home/d6/temperature', '#'],
  ['mesh/v1/home/d6/open', '?'],
  [
    'tele/t1/SENSOR',
    '{"Time":"<time>","BME280":{"Temperature":#,"DewPoint":#,"Pressure":#},"PressureUnit":"mmHg","TempUnit":"F"}',
  ],
  ['tele/t2/SENSOR', '{"Time":"<time>","DS18B20-1":{"Id":"<boot>","Temperature":#},"Switch1":"ON","TempUnit":"C"}'],
  ['tele/t6/SENSOR', '{"Time":"<time>","DS18B20":{"Id":"<probe>","Temperature":#},"AM2301":{"Humidity":#}}'],
  ['tele/t3/SENSOR', '{"Time":"<time>","ENERGY":{"TotalStartTime":"<time>","Today":#,"Power":[#,#]}}'],
  ['tele/t3/STATE', '{"Time":"<time>","Uptime":"0T<seq>","UptimeSec":#,"POWER":"OFF","Wifi":{"AP":#,"Signal":#}}'],
  ['zigbee2mqtt/z1', '{"battery":#,"contact":?,"system_mode":"off","temperature":#,"voltage":3000}'],
];
/** Payloads in which one value affects other fields. */
const TRICKY: typeof PLANNED = [
  ['tele/t6/SENSOR', '{"DS18B20-1":{"Id":"<probe>","Temperature":#},"DS18B20-2":{"Id":"<probe>","Temperature":#}}'],
  ['tele/t1/SENSOR', '{"A":{"Temperature":#},"K":{"ProbeTemperature":#},"TempUnit":"F"}'],
  ['zigbee2mqtt/z5', '{"pressure":<large>,"power_factor":1}'],
  ['zigbee2mqtt/z2', '{"battery":#,"voltage":#}'],
  ['zigbee2mqtt/z2/voltage', '#'],
  ['zigbee2mqtt/z3', '{"battery":#,"contact":?,"last_seen":"<time>"}'],
  ['zigbee2mqtt/z4', '{"battery":#,"last_seen":<ts>}'],
  ['tele/hub/SENSOR', '{"ZbReceived":{"0x1":{"Device":"0x1","Name":#,"Power":#,"Endpoint":#}}}'],
  ['tele/t4/SENSOR', '{"Time":"<time>","Epoch":#,"A":{"Temperature":#},"Id":"<boot>"}'],
  ['stat/t5/STATUS10', '{"Time":"<time>","StatusSNS":{"A":{"Temperature":#}}}'],
  ['mesh/v1/home/d7/timestamp', '#'],
  ['mesh/v1/home/d7/level', '{"value":#,"seq":<seq>,"ts":<ts>}'],
  ['mesh/v1/home/d7/state', '{"time":#,"a":#}'],
  ['mesh/v1/home/d8/state', '{"a":#,"a":#}'],
  ['mesh/v1/home/d9/state', '[{"ts":<ts>,"a":#},{"ts":<ts>,"a":#}]'],
  ['mesh/v1/home/d10/state', '{"n":"a","v":#,"t":#}'],
  ['mesh/v1/home/d2/availability', 'online'],
];
const CORPUS = readFileSync(new URL('../../../core/inputs/messages.txt', import.meta.url), 'utf8')
  .split('\n')
  .flatMap((line): typeof PLANNED => {
    const [, topic, payload] = /^(\w\S*\/\S*) (.*)$/.exec(line) ?? [];
    return topic && payload ? [[topic, payload.replace(/(?<=^|[:,[])-?[\d.]+(?=[,}\]]|$)/g, '#')]] : [];
  });
const ODD_NUMBERS =
  `0 -0 -0.0 1e3 1E-2 12e5 1e999 1e308 -1e308 01 1. .5 - +1 1.2.3 1-2 0.1234567890123456789 999999999999999
  9007199254740993 12345678901234567890 ${NOW_MS} ${NOW_MS / 1_000} ${NOW_MS + 400_000} 2 600 3000 null true "7" NaN`.split(
    /\s+/,
  );
const ODD_TIMES = [
  '1970-01-01T00:00:09',
  '2026-03-08T01:30:00',
  '2026-03-09T02:30:00',
  '2026-03-08T06:00:00Z',
  '',
  'x',
];

/** zigbee2mqtt's device list, with the unit of each device's `pressure`. */
function declaring(units: Record<string, string>): Message {
  const devices = Object.entries(units).map(([name, unit]) => ({
    friendly_name: name,
    definition: { exposes: [{ type: 'numeric', name: 'pressure', property: 'pressure', unit }] },
  }));
  return { topic: 'zigbee2mqtt/bridge/devices', payload: JSON.stringify(devices) };
}

function generator(seed: number, oddRate: number) {
  const random = seededRandom(seed);
  const below = (end: number): number => random.below(end);
  const pick = <T>(list: readonly T[]): T => list[below(list.length)] as T;
  const isOdd = (): boolean => random.next() < oddRate;
  const seqs = new Map<string, number>();
  let nowMs = NOW_MS;
  const message = ([topic, form]: [string, string]): Message => {
    nowMs += below(2) * below(80);
    const seq = isOdd() ? 1 + below(5) : (seqs.get(topic) ?? 0) + 1;
    seqs.set(topic, Math.max(seq, seqs.get(topic) ?? 0));
    const values: Record<string, () => unknown> = {
      '#': () => {
        const value = isOdd() ? random.next() * 2_000 - 500 : random.next() * 50;
        return random.next() < 0.2 ? value : value.toFixed(below(6));
      },
      '<large>': () => (400 + random.next() * 100).toFixed(below(6)),
      '?': () => random.next() < 0.5,
      '<ts>': () => (isOdd() ? NOW_MS : nowMs),
      '<seq>': () => seq,
      '<boot>': () => (isOdd() ? pick(['b2', '', 'a b', ':', 'é', 'a\\"']) : 'b1'),
      '<probe>': () => (random.next() < 5 * oddRate ? pick(['B', 'C', '']) : 'A'),
      '<time>': () => (isOdd() ? pick(ODD_TIMES) : new Date(nowMs + 3_600_000).toISOString().slice(0, 19)),
    };
    let payload = form.replace(/[#?]|<\w+>/g, (mark) =>
      isOdd() ? pick(ODD_NUMBERS) : String(values[mark]?.() ?? mark),
    );
    if (isOdd()) {
      const at = below(payload.length + 1);
      payload = payload.slice(0, at) + pick(['', ...'"{}[],:.-e0F \0\\']) + payload.slice(at + below(2));
    }
    const receivedMs = isOdd() ? nowMs - below(5_000) : nowMs;
    if (isOdd() && isOdd())
      return { topic: pick([STATE, 'mesh/v1/home/t1/state']).replace('state', 'removed'), payload: '', receivedMs };
    return { topic, payload, receivedMs, account: isOdd() ? 'guest' : 'admin', eraTag: isOdd() ? below(3) : 1 };
  };
  return { message, pick, below };
}

describe('plans', () => {
  it.each(sweep([1], [1, 2, 3]))('give the same results as the general decoder (seed %i)', (seed) => {
    const { message, pick, below } = generator(seed, 0.04);
    const [planned, general] = [gateway(), gateway({ isTracing: true })];
    for (let round = 0; round < 120; round++) {
      const forms: typeof PLANNED = [pick(PLANNED), pick(PLANNED), pick(PLANNED), pick(TRICKY), pick(CORPUS)];
      // Reuse a payload shape on another topic, to test when topics may share a cached plan template.
      const [[topic], [, form]] = [pick([...PLANNED, ...TRICKY]), pick(forms)];
      forms.push([topic.replace(/\b[dtz](?=\d)/, `$&${below(9)}`), form]);
      if (round % 3 === 0) forms.push([`zigbee2mqtt/z${5 + below(2)}`, '{"pressure":<large>}']);
      const messages = Array.from({ length: 1 + below(60) }, () => message(pick(forms)));
      if (round % 6 === 0) {
        const [at, units] = [below(messages.length), ['hPa', 'mmHg', 'kPa']];
        const list = declaring({ z5: pick(units), z6: pick(units) });
        messages.splice(at, 0, { ...list, receivedMs: messages[at]?.receivedMs ?? NOW_MS });
      }
      if (below(5) === 0) messages.push(...messages.slice(-3));
      expect(planned.decode(messages)).toEqual(general.decode(messages));
      const shards = new Set([below(64)]);
      if (below(30) === 0) for (const { decoder } of [planned, general]) decoder.forget(shards);
    }
    expect(planned.dedupIndex.snapshot()).toEqual(general.dedupIndex.snapshot());
    expect(planned.calls.general).toBeLessThan(0.7 * general.calls.general);
  });

  it.each(PLANNED)('decode all but the first message of %s', (topic, form) => {
    const { message } = generator(1, 0);
    const { decode, calls } = gateway();
    // Leave out bare numbers of 16 digits, which the decoder may treat as identifiers.
    const sent = Array.from({ length: 20 }, () => message([topic, form])).filter(
      ({ payload }) => !/^[\d.]{16}/.test(payload),
    );
    // Equal values with one `Time` would be a retry.
    const valuesOf = ({ payload }: Message, at: number) =>
      form.includes('"Time"') ? JSON.stringify(JSON.parse(payload)) : at;
    const messages = [...Map.groupBy(sent, valuesOf).values()].map(([first]) => first as Message);
    expect(decode(messages).readings).toHaveLength(messages.length);
    // A Zigbee device needs the general decoder twice: its first message registers it with its hub, so it produces no cached
    // plan. So does a Tasmota device in °F, whose first message declares that unit.
    expect(calls.general).toBe(topic.startsWith('zigbee2mqtt/') || topic === 'tele/t1/SENSOR' ? 2 : 1);
  });

  it('are not used after a removal, a change of owner or their maximum age', () => {
    const { decode, decoder, calls } = gateway();
    const generalCalls = (receivedMs: number): number => {
      calls.general = 0;
      decode(Array(3).fill({ topic: STATE, payload: '{"a":1}', receivedMs }));
      return calls.general;
    };
    expect([generalCalls(NOW_MS), generalCalls(NOW_MS)]).toEqual([1, 0]);
    decode([{ topic: 'mesh/v1/home/d1/removed', payload: '' }]);
    expect(generalCalls(NOW_MS)).toBe(1);
    decoder.forget(new Set([shardOf('home', 'd1')]));
    expect(generalCalls(NOW_MS)).toBe(1);
    expect(generalCalls(NOW_MS + PLAN_LIMITS.ageMsMax + 1)).toBe(1);
  });

  it('follow the probes of a device, and share a template between devices with other probes', () => {
    const { decode, calls } = gateway();
    const one = (id: string) => `{"DS18B20":{"Id":"${id}","Temperature":1}}`;
    const fleet = Array.from({ length: 50 }, (_, nth) => ({ topic: `tele/t${nth}/SENSOR`, payload: one(`P${nth}`) }));
    decode([...fleet, ...fleet]);
    expect(calls).toEqual({ general: 50, inputs: 50 + 1 });
    const both = '{"DS18B20-1":{"Id":"B","Temperature":1},"DS18B20-2":{"Id":"P0","Temperature":1}}';
    const messages = [one('B'), one('B'), one('B'), both, one('B'), one('P0')].map((payload, nth) => ({
      topic: 'tele/t0/SENSOR',
      payload,
      receivedMs: NOW_MS + nth,
    }));
    expect(decode(messages).readings.map(({ metrics }) => Object.keys(metrics).join())).toEqual([
      ...Array(3).fill('temperature'),
      'DS18B20-1.temperature,temperature',
      'DS18B20-1.temperature',
      'temperature',
    ]);
  });

  it("use each device's declared unit, until it changes", () => {
    const { decode, calls } = gateway();
    const states = ['a', 'b', 'a', 'b'].map((name) => ({ topic: `zigbee2mqtt/${name}`, payload: '{"pressure":200}' }));
    const pressuresAt = (receivedMs: number) =>
      decode(states.map((state) => ({ ...state, receivedMs }))).readings.map(({ metrics }) => metrics['pressure']);
    decode([declaring({ a: 'kPa', b: 'hPa' })]);
    expect(pressuresAt(NOW_MS)).toEqual([2_000, 200, 2_000, 200]);
    calls.general = 0;
    expect([pressuresAt(NOW_MS + 1), calls.general]).toEqual([[2_000, 200, 2_000, 200], 0]);
    decode([{ ...declaring({ a: 'hPa', b: 'kPa' }), receivedMs: NOW_MS + 10 }]);
    expect(pressuresAt(NOW_MS + 20)).toEqual([200, 2_000, 200, 2_000]);
    // Older messages that are reread after a failover must use the units declared at their receive time.
    expect(pressuresAt(NOW_MS + 1)).toEqual([2_000, 200, 2_000, 200]);
    expect(pressuresAt(NOW_MS + 30)).toEqual([200, 2_000, 200, 2_000]);
  });

  it('are rarely compiled for a topic whose shape changes each time', () => {
    const { decode, calls } = gateway();
    decode(Array.from({ length: 640 }, (_, nth) => ({ topic: 'tele/t/SENSOR', payload: `{"S":{"f${nth}":1}}` })));
    expect(calls.inputs).toBeLessThanOrEqual(640 + 6);
  });

  it('are compiled once for devices that send the same shape', () => {
    const { decode, calls } = gateway();
    const fleet = Array.from({ length: 50 }, (_, nth) => ({
      topic: `tele/t${nth}/SENSOR`,
      payload: `{"S":{"a":${nth}}}`,
    }));
    decode([...fleet, ...fleet]);
    expect(calls).toEqual({ general: 50, inputs: 50 + 1 });
  });

  it('share a template between devices, and keep those in use at the limit', () => {
    const { decode, calls } = gateway();
    const fleet = (payloadOf: (nth: number) => string): number => {
      const messages = Array.from({ length: PLAN_LIMITS.templatesMax + 50 }, (_, nth) => ({
        topic: `mesh/v1/home/d${nth}/state`,
        payload: payloadOf(nth),
      }));
      decode([...messages, ...messages]);
      calls.general = 0;
      decode(messages);
      return calls.general;
    };
    expect(fleet((nth) => `{"boot":"b${nth}","a":${nth}}`)).toBe(0);
    expect(fleet((nth) => `{"f${nth}":1}`)).toBe(50);
  });
});

describe('a rule that is added at run time', () => {
  it('applies to exactly the messages of its span, whatever plans exist', () => {
    const rule = ruleSchema.parse({ topic: 'tele/a/#', format: 'refine', scale: { power: 10 } });
    const rules = new RuleHistory([{ rule, from: 4_096 * 7, until: 4_096 * 11 }]);
    const pair = ['a', 'b'].map((name) => ({ topic: `tele/${name}/SENSOR`, payload: '{"ENERGY":{"Power":2}}' }));
    const { readings } = gateway().decode(Array(7).fill(pair).flat(), rules);
    expect(readings.map(({ metrics }) => metrics['power'])).toEqual([2, 2, 2, 2, 2, 2, 20, 2, 20, 2, 2, 2, 2, 2]);
  });
});

describe('a message that waited for a bridge', () => {
  const firstMs = NOW_MS - 3 * 3_600_000;

  it.each([
    [STATE, '{"temperature":4}'],
    ['tele/t1/SENSOR', '{"Time":"1970-01-01T00:05:00","AM2301":{"Humidity":40}}'],
    ['zigbee2mqtt/door', '{"temperature":4}'],
  ])('on %s gets its first receive time, between messages that use a plan', (topic, payload) => {
    const live = Array(4).fill({ topic, payload });
    const { readings } = gateway().decode([...live, { topic, payload, firstMs }, ...live]);
    expect(readings.map(({ tsMs }) => tsMs)).toEqual([...Array(4).fill(NOW_MS), firstMs, ...Array(4).fill(NOW_MS)]);
    expect(readings.map(({ receivedMs }) => receivedMs)).toEqual(Array(9).fill(NOW_MS));
  });

  it('is read by a declaration that arrived before it, although that was published later', () => {
    const config = '{"name":"Tank","state_topic":"tank/level","unique_id":"t","device":{"identifiers":["tank"]}}';
    const { readings } = gateway().decode([
      { topic: 'homeassistant/sensor/tank/level/config', payload: config, firstMs: firstMs + 60_000 },
      { topic: 'tank/level', payload: '42', firstMs },
    ]);
    expect(readings.map(({ tsMs, metrics }) => [tsMs, Object.values(metrics)])).toEqual([[firstMs, [42]]]);
  });
});
