import { describe, expect, it } from 'vitest';
import { bySpecificity, draftRule, inputsSchema, ruleSchema, UNREAD_LIMITS } from '../../../core/inputs/index.ts';
import { UnreadTopics, unreadTest } from '../../../core/inputs/unread-topics.ts';
import { decoder, summary } from './support.ts';

const NONE = inputsSchema.parse({});

describe('unread topics', () => {
  const isUnread = unreadTest(
    inputsSchema.parse({
      disabled: ['rtl_433'],
      aliases: { z2m: 'zigbee2mqtt' },
      rules: [{ topic: 'boiler/log/#', format: 'ignore' }],
    }),
  );

  it.each([
    ...['cmnd/plug/POWER', 'stat/plug/RESULT', 'stat/plug/STATUS5', 'tele/plug/INFO2', 'plug/tele/INFO3'],
    ...['tasmota/discovery/AABB/config', 'zigbee2mqtt/bridge/logging', 'z2m/bridge/info', 'zigbee2mqtt/lamp/set/state'],
    ...['homeassistant/light/0x01/light/config', 'mote/debug', 'esphome/discover/mote', 'mote/switch/fan/command'],
    ...['shellies/announce', 'shellies/plug/relay/0/command', 'pro/status/cloud', 'pro/rpc', 'homie/mote/$fw/name'],
    ...['spBv1.0/g/NCMD/edge', 'v3/app/devices/d/join', 'home/omg/LOGtoMQTT', 'rtl_433/pi/events', 'boiler/log/boot'],
  ])('does not list %s', (topic) => expect(isUnread(topic)).toBe(false));

  it.each(['boiler/flow', 'tele/plug/CUSTOM', 'homeassistant/sensor/x/state', 'home/cellar/temperature'])(
    'lists %s',
    (topic) => expect(isUnread(topic)).toBe(true),
  );

  it('has a limit for each account and in all, counts the rest, and makes room as topics age', () => {
    const { topicsMax, topicsPerAccountMax, ageMsMax } = UNREAD_LIMITS;
    let nowMs = 2 * ageMsMax;
    const unread = new UnreadTopics({ wallMs: () => nowMs }, () => true);
    for (let at = 0; at < topicsPerAccountMax + 3; at++) unread.note('noisy', `t/${at}`, Buffer.from('1'));
    expect(unread.list(true)).toMatchObject({ topics: { length: topicsPerAccountMax }, omitted: 3 });
    for (let at = 0; at < topicsMax; at++) unread.note(`d${at}`, 't', Buffer.from('1'));
    expect(unread.list(true)).toMatchObject({ topics: { length: topicsMax }, omitted: 3 + topicsPerAccountMax });
    nowMs += ageMsMax + 1;
    unread.note('late', 't', Buffer.from('2'));
    expect(unread.list(false)).toEqual({
      topics: [{ topic: 't', account: 'late', count: 1, lastMs: nowMs }],
      omitted: 0,
    });
  });
});

describe('the rule that `input add` guesses', () => {
  type Request = Parameters<typeof draftRule>[0];
  function draft(request: Request, samples: Record<string, string> = {}, added: Request[] = [], fields: string[] = []) {
    const seen = Object.entries(samples).map(([topic, sample]) => ({
      topic,
      sample,
      account: 'pi',
      count: 1,
      lastMs: 0,
    }));
    return draftRule(request, {
      config: NONE,
      added: added.map((each) => ruleSchema.parse(each)),
      seen,
      fieldsOf: () => fields,
    });
  }

  it.each<[string, string, object]>([
    ['pi/cellar/temperature', '4.5', { temperature: 4.5 }],
    ['pi/temperature/state', '4.5', { temperature: 4.5 }],
    ['pi/mode', 'eco', { mode: 'eco' }],
    ['pi/data', '{"temperature":4.5,"door":true}', { temperature: 4.5, door: true }],
    ['pi/pairs', 'temperature=4.5 humidity=80', { temperature: 4.5, humidity: 80 }],
    ['pi/form', 'temperature=4.5&place=cold+room', { temperature: 4.5, place: 'cold room' }],
    ['pi/big', 'meter total=9007199254740993i', { 'meter.total': '9007199254740993' }],
    ['pi/lines', 'air,room=a co2=600', { 'air.a.co2': 600 }],
    ['pi/senml', '[{"n":"temperature","u":"K","v":280.15}]', { temperature: 7 }],
  ])('stores %s as the publishing device', (topic, payload, values) => {
    const decode = decoder({ rules: [draft({ topic }, { [topic]: payload })] });
    expect(summary(decode(topic, payload))).toEqual([['pi', values]]);
  });

  it("keeps a topic's fields apart from the device's others", () => {
    const samples = { 'pi/hall/temp': '20', 'pi/freezer/temp': '-18', 'pi/a': '{"t":1}', 'pi/b/state': '{"t":2}' };
    expect(Object.keys(samples).map((topic) => draft({ topic }, samples).metric)).toEqual([
      ...['hall.temp', 'freezer.temp', 'a', 'b'],
    ]);
    const hall = { topic: 'pi/hall/temp', device: 'pi', metric: 'temp' };
    expect(draft({ topic: 'pi/attic/temp' }, { 'pi/attic/temp': '9' }, [hall]).metric).toBe('attic.temp');
    expect(draft({ topic: 'tele/pi/TANK' }, { 'tele/pi/TANK': '{"power":9}' }, [], ['power']).metric).toBe('TANK');
    expect(draft({ topic: 'farm/+/+' }).topic).toBe('farm/{device}/{level3}');
  });

  it('reads all topics of a filter, whether they carry objects, numbers or text', () => {
    const samples = { 'pi/data': '{"co2":600}', 'pi/level': '3', 'pi/mode': 'eco' };
    const decode = decoder({ rules: [draft({ topic: 'pi/#' }, samples)] });
    const values = Object.entries(samples).map(([topic, payload]) => summary(decode(topic, payload))[0]?.[1]);
    expect(values).toEqual([{ co2: 600 }, { level: 3 }, { mode: 'eco' }]);
  });

  it('changes a rule without losing its earlier options', () => {
    const former = { topic: 'farm/{device}', format: 'value', metric: 'level', scale: { level: 2 } } as const;
    expect(draft({ topic: 'farm/+', units: { level: 'cm' } }, {}, [former])).toMatchObject({
      ...former,
      units: { level: 'cm' },
    });
  });

  it('refines a decoder unless a format is given', () => {
    for (const topic of ['tele/plug/SENSOR', 'tele/+/SENSOR', 'tele/plug/#', 'zigbee2mqtt/#'])
      expect(draft({ topic, pick: ['power'] }).format).toBe('refine');
    expect(draft({ topic: 'tele/{device}/SENSOR', format: 'json' }).format).toBe('json');
  });

  it('names the cause when it cannot guess', () => {
    expect(() => draft({ topic: 'tele/plug/SENSOR' })).toThrow(/decoder tasmota reads/);
    expect(() => draft({ topic: 'pi/typo' })).toThrow(/No unread message was seen on pi\/typo/);
    expect(() => draft({ topic: 'pi/photo' }, { 'pi/photo': '\ufffd' })).toThrow(/is binary. Read it with --codec/);
    expect(() => draft({ topic: 'pi/#' }, { 'pi/x': '1' }, [], ['power'])).toThrow(/may include topics/);
    expect(() => draft({ topic: 'farm/a' }, {}, [{ topic: 'farm/{device}' }])).toThrow(/rule for farm\/{device} reads/);
    expect(() => draft({ topic: 'mesh/v1/x' })).toThrow(/must not start/);
  });

  it('puts the more specific rule first', () => {
    const topics = ['a/b/c', 'a/b/#', 'a/s-{device}/c', 'a/{device}/c', 'a/#'];
    const rules = topics.toReversed().map((topic) => ruleSchema.parse({ topic }));
    expect(rules.sort(bySpecificity).map(({ topic }) => topic)).toEqual(topics);
  });
});

describe('a rule that refines a decoder', () => {
  const SENSOR = { Time: '2025-12-31T23:59:00Z', AM2301: { Temperature: 68, Humidity: 40 }, TempUnit: 'F' };
  const refined = (options: object) => decoder({ rules: [{ topic: 'tele/plug/#', format: 'refine', ...options }] });

  it('works on the stored names and units, and keeps device, time and availability', () => {
    const decode = refined({ rename: { temperature: 'tank' }, offset: { temperature: -0.5 }, pick: ['temperature'] });
    const [{ reading, device }] = decode('tele/plug/SENSOR', SENSOR) as [ReturnType<typeof decode>[number]];
    expect([device, reading?.metrics, reading?.units]).toEqual(['plug', { tank: 19.5 }, { tank: '°C' }]);
    expect(reading?.tsMs).toBe(Date.parse(SENSOR.Time));
    expect(summary(decode('tele/plug/LWT', 'Offline'))).toEqual([['plug', 'offline']]);
    expect(summary(decode('tele/other/SENSOR', SENSOR))).toEqual([['other', { temperature: 20, humidity: 40 }]]);
  });

  it("replaces the decoder's unit", () => {
    const decode = refined({
      rename: { 'ANALOG.A0': 'pressure' },
      scale: { 'ANALOG.A0': 0.1 },
      units: { 'ANALOG.A0': 'kPa', temperature: '°C' },
    });
    expect(decode('tele/plug/SENSOR', { ...SENSOR, ANALOG: { A0: 997 } })[0]?.reading?.metrics).toEqual({
      temperature: 68,
      humidity: 40,
      pressure: 997,
    });
  });

  it.each([
    { pick: ['temprature', 'humidity'] },
    { rename: { temprature: 'tank' } },
    { scale: { temprature: 2 } },
    { offset: { temprature: 2 } },
    { units: { temprature: '°C' } },
  ])('reports the mistyped name in %j', (options) => {
    const { reading } = refined(options)('tele/plug/SENSOR', SENSOR)[0] ?? {};
    expect(reading?.metrics['humidity']).toBe(40);
    expect(reading?.issues).toEqual([
      { field: 'temprature', reason: expect.stringMatching(/tele\/plug\/#.*no field.*has temperature, humidity$/) },
    ]);
  });

  it('rejects a message that a mistyped pick would drop whole', () => {
    const decode = refined({ pick: ['temprature'] });
    expect(decode('tele/plug/SENSOR', SENSOR)[0]?.error?.message).toMatch(/^temprature is in the rule/);
    expect(summary(decode('tele/plug/LWT', 'Online'))).toEqual([['plug', 'online']]);
  });

  it('does not report messages that lack a field which has matched before', () => {
    const decode = refined({ pick: ['ANALOG', 'uptime', 'humidity'], rename: { humidity: 'air' } });
    decode('tele/plug/SENSOR', { ...SENSOR, ANALOG: { A0: 1 } });
    expect(summary(decode('tele/plug/STATE', { Heap: 20 }))).toEqual([['plug', undefined]]);
    const { reading } = decode('tele/plug/STATE', { UptimeSec: 5 })[0] ?? {};
    expect([reading?.metrics, reading?.issues]).toEqual([{ uptime: 5 }, undefined]);
  });

  it('never lets two fields share a name', () => {
    const decode = refined({ rename: { 'ANALOG.A0': 'humidity' } });
    expect(decode('tele/plug/SENSOR', SENSOR)[0]?.reading?.metrics).toEqual({ temperature: 20, 'humidity~2': 40 });
  });
});
