import { expect, test } from 'vitest';
import { createInputRouter, inputsSchema } from '../../../core/inputs/index.ts';
import { decoder, NOW_MS, summary } from './support.ts';

test('picks, renames, scales and converts JSON fields', () => {
  const decode = decoder({
    rules: [
      {
        topic: 'up/#',
        device: 'node-{head.id}',
        time: 'head.at',
        pick: ['d'],
        rename: { 'd.t': 'temperature' },
        scale: { 'd.t': 0.1, 'd.x': 2 },
        offset: { 'd.t': -40 },
        units: { 'd.t': '°F' },
      },
    ],
  });
  const updates = decode('up', [{ head: { id: 7, at: NOW_MS / 1_000 - 5 }, d: { t: '900', x: 'err', y: 1 }, dx: 2 }]);
  expect(summary(updates)).toEqual([['node-7', { temperature: 10, 'd.y': 1 }]]);
  expect(updates[0]?.reading).toMatchObject({ tsMs: NOW_MS - 5_000, issues: [{ field: 'd.x' }] });
  expect(() => decode('up/a', { d: 1 })).toThrow('"head.id"');
});

test('names a value by the remaining captures', () => {
  const decode = decoder({ rules: [{ topic: 'a.b/+/n-{device}/{part}/{metric}', format: 'value' }] });
  expect(summary(decode('a.b/x/n-pump/inlet/flow', '3.5'))).toEqual([['pump', { 'inlet.flow': 3.5 }]]);
  expect(() => decode('axb/x/n-pump/inlet/flow', '1')).toThrow('No input');
});

test('keeps the series of line protocol apart, and reports a bad line', () => {
  const decode = decoder({ rules: [{ topic: 'telegraf', format: 'line-protocol', device: '{host}' }] });
  const updates = decode('telegraf', `cpu,host=a,cpu=0 idle=9i ${NOW_MS - 1}000000\nbad\ncpu,host=a,cpu=1 idle=8`);
  expect(summary(updates)).toEqual([
    ['a', { 'cpu.0.idle': 9 }],
    ['a', { 'cpu.1.idle': 8 }],
  ]);
  expect(updates[0]?.reading).toMatchObject({ tsMs: NOW_MS - 1, issues: [{ field: '(line)' }] });
});

test('selects a prefixed field by its name in the payload too', () => {
  const decode = decoder({
    rules: [{ topic: '{device}/{side}', pick: ['t'], rename: { t: 'temperature' }, scale: { t: 2 } }],
  });
  expect(summary(decode('a/left', { t: 2, u: 1 }))).toEqual([['a', { 'left.temperature': 4 }]]);
});

test('reports an option that has matched no field, in any row or earlier message', () => {
  const issuesOf = (options: object, ...payloads: unknown[]): unknown[] => {
    const decode = decoder({ rules: [{ topic: '{device}/{side}', ...options }] });
    return payloads.map((payload) => decode('a/left', payload)[0]?.reading?.issues?.map(({ field }) => field));
  };
  expect(issuesOf({ rename: { tt: 'x', 'left.t': 'y' }, scale: { t: 2 } }, { t: 1 })).toEqual([['tt']]);
  expect(issuesOf({ pick: ['t', 'h'] }, { t: 1 }, { h: 1 }, { t: 1 })).toEqual([['h'], undefined, undefined]);
  const rows = [
    { ts: NOW_MS - 1, t: 1 },
    { ts: NOW_MS, h: 1 },
  ];
  expect(issuesOf({ pick: ['h'] }, rows, { t: 1 })).toEqual([undefined, undefined]);
  expect(() => issuesOf({ pick: ['tt'] }, { t: 1 })).toThrow(/tt is in the rule .* has t, left.t/);
});

test('reads SenML', () => {
  const decode = decoder({ rules: [{ topic: 'senml/{device}', format: 'senml' }] });
  expect(summary(decode('senml/a', [{ n: 'pressure', u: 'Pa', v: 101_325 }]))).toEqual([['a', { pressure: 1013.25 }]]);
});

test('overrides, moves and disables built-in decoders', () => {
  const rules = [{ topic: 'tele/a/#', format: 'ignore' }, { topic: 'tele/{device}/STATE' }];
  const routeOf = createInputRouter(inputsSchema.parse({ rules, disabled: ['homie'], aliases: { z: 'zigbee2mqtt' } }));
  const topics = ['tele/a/STATE', 'tele/b/STATE', 'tele/b/SENSOR', 'homie/a/b/c', 'z/a', 'z/bridge/logging'];
  expect(topics.map((topic) => routeOf(topic)?.input ?? '-').join(' ')).toBe('- rule tasmota - zigbee2mqtt -');
});

test.each(['a/#/{device}', '{device}/{device}', '{device}/{a', '{device}{b}', 'mesh/v1/{device}', 'a/+'])(
  'refuses the pattern %s',
  (topic) => {
    expect(inputsSchema.safeParse({ rules: [{ topic, format: 'value' }] }).success).toBe(false);
  },
);

test.each([
  [
    {},
    [
      { name: 'temperature', value: 50, unit: 'F' },
      { name: 'h', value: 2 },
    ],
    { temperature: 10, h: 2 },
  ],
  [{ device: '{name}' }, [{ name: 'a', value: 1 }], { value: 1 }],
  [{ scale: { power: 1_000 } }, { power: 2, unit: 'kW' }, { power: 2_000, unit: 'kW' }],
  [{ pick: ['t.value'] }, { t: { value: 1, unit: 'm' } }, { 't.value': 1 }],
])("combines a payload's names and units with the options %j", (options, payload, values) => {
  const decode = decoder({ rules: [{ topic: 'lab', format: 'json', device: 'a', ...options }] });
  expect(summary(decode('lab', payload))).toEqual([['a', values]]);
});

test.each([
  ['NFC', 'NFD'],
  ['NFD', 'NFC'],
])('applies options in %s to fields in %s', (form, sent) => {
  const [height, width] = ['höhe'.normalize(form), 'größe'.normalize(form)];
  const options = { pick: [height, width], rename: { [height]: 'level' }, scale: { [width]: 2 } };
  const decode = decoder({ rules: [{ topic: '{device}', ...options }] });
  const updates = decode('tank', { ['höhe'.normalize(sent)]: 1, ['größe'.normalize(sent)]: 2, other: 3 });
  expect(summary(updates)).toEqual([['tank', { level: 1, ['größe'.normalize(sent)]: 4 }]]);
  expect(updates[0]?.reading?.issues ?? []).toEqual([]);
});
