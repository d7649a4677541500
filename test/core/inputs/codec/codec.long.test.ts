import { encode } from 'cborg';
import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Sandbox } from '../../../../core/inputs/codec/sandbox.ts';
import { draftRule, inputsSchema, ruleSchema } from '../../../../core/inputs/index.ts';
import { decoder, NOW_MS, summary } from '../support.ts';

const SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const FRAME = Buffer.from([0x09, 0xc4, 0xff]);
const VENDOR =
  'function decodeUplink(input) { return { data: { temperature: (input.bytes[0] << 8 | input.bytes[1]) / 100, port: input.fPort } }; }';
const TTN = 'v3/farm@ttn/devices/row-1/up';
const CHIRPSTACK = 'application/7/device/0102030405060708/event/up';
const SENT = new Date(NOW_MS - 5_000).toISOString();
const ttn = (frame: Buffer, more = {}) => ({
  uplink_message: { f_port: 85, f_cnt: 7, frm_payload: frame.toString('base64'), received_at: SENT, ...more },
});
const withCodec = (codec: string, rule = {}) =>
  decoder({ rules: [{ topic: 'lora/{device}', format: 'codec', codec, file: 'my.js', ...rule }] });
const valuesBy = (codec: string, payload: unknown = FRAME, rule = {}) =>
  summary(withCodec(codec, rule)('lora/a', payload))[0]?.[1];
const body = (code: string): string => `function decodeUplink(input) {\n${code}\n}`;

describe('a codec', () => {
  const result = '{ level: bytes[1] + port }';
  const standard = `({ bytes, fPort: port }) => ({ data: ${result} })`;
  it.each([
    `function decodeUplink({ bytes, fPort: port }) { return { data: ${result}, errors: [], warnings: [] }; }`,
    `function decodeUplink({ bytes, fPort: port }) { return ${result}; }`,
    `function Decode(port, bytes, variables) { console.log(variables.x); return ${result}; }`,
    `function Decoder(bytes, port) { undeclared = 1; return ${result}; }`,
    `const decodeUplink = ${standard};`,
    `exports.decodeUplink = ${standard};`,
    `module.exports = { driver: { decodeUplink: ${standard} } };`,
    `var driver = (() => ({ decodeUplink: ${standard} }))();`,
    `const one = 1;\nexport const decodeUplink = ${standard};`,
    `export default { decodeUplink: ${standard} };`,
    'const Decoder = (bytes, port) => ({ level: Buffer.from(bytes).readUInt8(1) + port });',
    "const { Buffer: B } = require('buffer'); const Decoder = (bytes, port) => ({ level: B.from(bytes)[1] + port });",
    "const Decoder = (bytes, port) => ({ level: bytes[1] + Number(new TextDecoder().decode(Uint8Array.of(atob('MQ==').charCodeAt(0)))) });",
    'const Decoder = (bytes, port) => ({ level: BigInt(bytes[1] + port) });',
  ])('may be written as %s', (codec) => expect(valuesBy(codec)).toEqual({ level: 197 }));

  it.each([
    ['hex', '09C4FF'],
    ['hex', '0x09c4ff\n'],
    ['hex', '09 C4 FF'],
    ['base64', 'CcT/'],
    ['base64', '"CcT_"'],
    ['raw', FRAME],
    [undefined, FRAME],
  ])('reads the encoding %s in %s', (encoding, payload) =>
    expect(valuesBy(VENDOR, payload, { encoding, port: 2 })).toEqual({ temperature: 25, port: 2 }),
  );

  it('never takes a written frame for bytes, even if the codec catches errors', () => {
    const catching = body('try { return { data: { a: input.bytes[0] } }; } catch { return { data: { a: 0 } }; }');
    expect(() => valuesBy(catching, '09C4FF')).toThrow(/looks like hex; add --encoding hex/);
    expect(() => valuesBy(VENDOR, 'CcT/')).toThrow(/looks like base64/);
    expect(() => valuesBy(VENDOR, '09C4F', { encoding: 'hex' })).toThrow(/is not hex/);
    expect(valuesBy(body('return { data: { level: Number(input.text) } };'), '1234')).toEqual({ level: 1234 });
  });

  it('never drops or misreads JSON that only resembles an uplink', () => {
    expect(() => valuesBy(VENDOR, { fPort: 2, payload: 'CcT/' })).toThrow(/JSON without a LoRaWAN frame/);
    expect(valuesBy(body('return { data: JSON.parse(input.text) };'), { fPort: 2, level: 5 })).toEqual({
      fPort: 2,
      level: 5,
    });
    expect(valuesBy(VENDOR, { fPort: 2, data: '09c4ff00', data_encode: 'hexstring' })).toEqual({
      temperature: 25,
      port: 2,
    });
    expect(valuesBy(body('return { level: 21, data: "09c4x" };'))).toEqual({ level: 21, data: '09c4x' });
  });

  it("keeps its rule's options under a narrower rule, and the uplink whole if it returns the uplink's time", () => {
    const codec = body('return { time: input.recvTime, data: { temperature: 50, probe_temp: 3276.7 } };');
    const rules = [
      { topic: TTN, format: 'refine', offset: { temperature: 1 } },
      { topic: 'v3/#', format: 'refine', codec, units: { temperature: '°F' } },
    ] as const;
    expect(summary(decoder({ rules: [...rules] })(TTN, ttn(FRAME)))).toEqual([
      ['row-1', { temperature: 11, probe_temp: null, f_cnt: 7 }],
    ]);
  });

  it('gives a bare frame the fields and times of the same frame in an uplink', () => {
    const codec = body(`return { data: { TempC_SHT: 4, TempC_DS: 3276.7, mode: 'off', depth: { value: 3, unit: 'cm' },
      messages: [{ measurementId: 4098, measurementValue: 55 }], history: [{ timestamp: ${NOW_MS / 1_000 - 600}, co2: 500 }] } };`);
    const expected = { temperature: 4, TempC_DS: null, mode: 'off', depth: 3, humidity: 55 };
    expect(summary(withCodec(codec)('lora/a', FRAME))).toEqual([
      ['a', { co2: 500 }],
      ['a', expected],
    ]);
    const uplinks = decoder({ rules: [{ topic: TTN, format: 'refine', codec }] })(TTN, ttn(FRAME));
    expect(summary(uplinks)).toEqual([
      ['row-1', { ...expected, f_cnt: 7 }],
      ['row-1', { co2: 500 }],
    ]);
  });

  it('loses no part of a result', () => {
    const codec = body(`return { data: { in: { temperature: 50 } }, units: { in: { temperature: '°F' } },
      readings: [{ device: 'b', time: new Date('x'), data: { level: 2 } }] };`);
    const updates = withCodec(codec)('lora/a', FRAME);
    expect(summary(updates)).toEqual([
      ['b', { level: 2 }],
      ['a', { 'in.temperature': 10 }],
    ]);
    expect(updates[0]?.reading?.issues).toMatchObject([{ field: 'time' }]);
  });

  it('takes the port from the topic, and the device from the message around a frame', () => {
    const ported = withCodec(VENDOR, { topic: 'lora/{device}/{port}' });
    expect(summary(ported('lora/a/12', FRAME))).toEqual([['a', { temperature: 25, port: 12 }]]);
    const updates = withCodec(VENDOR, { topic: 'up', device: '{devEUI}' })('up', {
      devEUI: 'a1',
      fPort: 3,
      data: 'CcT/',
      time: SENT,
    });
    expect(summary(updates)).toEqual([['a1', { temperature: 25, port: 3 }]]);
    expect(updates[0]?.reading?.tsMs).toBe(Date.parse(SENT));
  });

  const several = body(`return { warnings: ['low battery'], readings: [
    { device: 'probe-' + input.topic.length, time: input.recvTime - 60000, data: { t: 41 }, units: { t: '°F' } },
    { data: { temperature: 50, skipped: 1 }, units: { temperature: '°F' } }] };`);

  it("may return devices, times, units and several readings, to which the rule's options apply", () => {
    const updates = withCodec(several, { rename: { t: 'temperature' }, pick: ['t', 'temperature'] })('lora/a', FRAME);
    expect(summary(updates)).toEqual([
      ['probe-6', { temperature: 5 }],
      ['a', { temperature: 10 }],
    ]);
    expect(updates.map(({ reading }) => reading?.tsMs)).toEqual([NOW_MS - 60_000, undefined]);
    expect(updates[0]?.reading?.issues).toEqual([{ field: '(codec)', reason: 'warns: low battery' }]);
  });

  it("replaces a network server's codec, and keeps the device's name, time and link quality", () => {
    const rules = [
      { topic: TTN, format: 'refine', offset: { temperature: -1 } },
      { topic: 'v3/#', format: 'refine', codec: VENDOR },
      { topic: 'application/#', format: 'refine', codec: several, rename: { t: 'temperature' } },
    ] as const;
    const decode = decoder({ rules: [...rules] });
    const updates = decode(TTN, ttn(FRAME, { decoded_payload: { wrong: 1 }, rx_metadata: [{ rssi: -90 }] }));
    expect(summary(updates)).toEqual([['row-1', { temperature: 24, port: 85, signal_strength: -90, f_cnt: 7 }]]);
    expect(updates[0]?.reading?.tsMs).toBe(Date.parse(SENT));
    expect(summary(decode(TTN, { uplink_message: { f_cnt: 8 } }))).toEqual([['row-1', { f_cnt: 8 }]]);
    expect(summary(decode(CHIRPSTACK, { fPort: 1, data: 'CcT/', time: SENT }))).toEqual([
      ['probe-46', { temperature: 5 }],
      ['0102030405060708', { 'temperature~2': 10, skipped: 1, f_cnt: 0 }],
    ]);
  });

  it.each([
    ['\nthrow new RangeError("bad frame");', 'my.js, line 3: RangeError: bad frame'],
    ['throw "short";', 'my.js: short'],
    ['return input.missing.field;', /my.js, line 2: TypeError: .*'field'/],
    ['return { errors: ["unknown port", new Error("crc")] };', 'my.js reports: unknown port; crc'],
    ['', 'my.js gives no data'],
    ['return { warnings: ["unknown port"] };', 'my.js gives no data, and warns: unknown port'],
    ['return { device: {}, data: { a: 1 } };', 'a device that is not a name'],
    ['return Promise.resolve({ data: {} });', 'must not be async'],
    ['require("./helper.js");', 'line 2: a codec must be one file, but this one requires ./helper.js'],
    ['setTimeout(() => {});', "'setTimeout' is not defined"],
    ['for (let at = 0; ; ) try { while (input.bytes[0]) at++; } catch {}', 'my.js, line 2: it exceeds 250000 steps'],
    ['/(a+)+b/.test("a".repeat(50));', 'it exceeds 250000 steps'],
    ['const all = []; for (;;) all.push(new Uint8Array(1e6));', 'it exceeds 32 MiB of memory'],
    ['let all = null; for (;;) all = [all, {}];', /it exceeds/],
    ['return decodeUplink(input);', 'stack overflow'],
    ['return JSON.parse("[".repeat(1e5));', /stack overflow|nested too deeply/],
    ['return { data: { text: "x".repeat(2e6) } };', 'its result exceeds'],
  ])('fails with its cause, and harms no other: %s', (code, cause) => {
    expect(() => valuesBy(body(code))).toThrow(cause);
    expect(() => valuesBy(`${body(code)} `)).toThrow(expect.objectContaining({ code: 'CODEC_FAILED' }));
    expect(valuesBy(VENDOR)).toEqual({ temperature: 25, port: 1 });
  });

  it('sees no host: no process, files, network or timers', () => {
    const names = ['process', 'fetch', 'std', 'os', 'setInterval', 'WebAssembly', 'performance', 'XMLHttpRequest'];
    expect(
      valuesBy(
        body(`return { data: { found: ${JSON.stringify(names)}.filter((name) => name in globalThis).length } };`),
      ),
    ).toEqual({ found: 0 });
  });
});

describe('the sandbox', () => {
  const program = (source: string) => ({ format: 'codec', source, name: 'my.js' }) as const;
  const input = (byte: number, timeMs = NOW_MS) => ({
    bytes: Uint8Array.of(byte),
    fPort: 1,
    timeMs,
    topic: 't',
    text: String(byte),
  });

  it(`gives the same result for a message, whatever ran before and in any time zone (seed ${SEED})`, async () => {
    const stateful = (extra: string): string => `let calls = 0; const seen = [], first = Math.random(); ${extra}
      function decodeUplink({ bytes: [byte] }) {
        const before = [calls++, seen.length, globalThis.mark, [].mark, first, typeof loadedMs === 'number' && loadedMs];
        for (let at = 0; at < byte * 4; at++) seen.push({ at, text: 'x'.repeat(at % 300) });
        globalThis.mark = Array.prototype.mark = byte;
        if (byte % 7 === 0) throw new Error('seven');
        return { before, random: Math.random(), now: Date.now(), hour: new Date().getHours(), local: +new Date(2026, 6, 1) };
      }`;
    const programs = ['', 'Buffer.alloc(5000);', 'const loadedMs = Date.now();'].map((extra) =>
      program(stateful(extra)),
    );
    const zone = process.env['TZ'];
    onTestFinished(
      () => void (zone === undefined ? delete process.env['TZ'] : Object.assign(process.env, { TZ: zone })),
    );
    process.env['TZ'] = 'Asia/Tokyo';
    const [one, other] = [0, 1].map(() => new Sandbox({ monotonicMs: () => 0 })) as [Sandbox, Sandbox];
    const calls = await fc.sample(fc.tuple(fc.constantFrom(...programs), fc.nat(255)), { seed: SEED, numRuns: 150 });
    const resultsOf = (sandbox: Sandbox, list: typeof calls) =>
      list.map(([each, byte]) => sandbox.run(each, input(byte, NOW_MS + byte)));
    const results = resultsOf(one, calls);
    expect(resultsOf(other, calls.toReversed()).toReversed()).toEqual(results);
    const randoms = new Map<number, number>();
    for (const [at, [each, byte]] of calls.entries()) {
      if (byte % 7 === 0) continue;
      const { before, random, ...times } = JSON.parse(results[at]?.json as string);
      expect(before).toEqual([0, 0, null, null, expect.any(Number), each === programs[2] && NOW_MS + byte]);
      expect(times).toEqual({ now: NOW_MS + byte, hour: 0, local: Date.UTC(2026, 6, 1) });
      randoms.set(byte, random);
    }
    expect(new Set(randoms.values()).size).toBe(randoms.size);
  });

  it('gives a codec that has looped few steps for a while, which still decode its other messages', () => {
    let nowMs = 0;
    const sandbox = new Sandbox({ monotonicMs: () => nowMs });
    const looping = program(body('while (input.bytes[0] === 1) JSON.stringify([1]);\nreturn { a: 1 };'));
    expect(sandbox.run(looping, input(1)).error).toBe('my.js, line 2: it exceeds 250000 steps');
    nowMs += 50;
    expect(sandbox.run(program(VENDOR), input(1)).json).toBeDefined();
    expect(sandbox.run(looping, input(1)).error).toMatch(/exceeds 20000 steps, a lower limit|is paused/);
    nowMs += 60_000;
    expect(sandbox.run(looping, input(0)).json).toBe('{"a":1}');
  });

  it('stops a codec whose few steps take long, and pauses it', () => {
    const sandbox = new Sandbox({ monotonicMs: () => 0 });
    const slow = program(
      body('if (input.bytes[0] === 1) "a".repeat(4e6).indexOf("a".repeat(2e6) + "b");\nreturn { a: 1 };'),
    );
    expect(sandbox.run(slow, input(1)).error).toBe('it runs for over 1000 ms');
    expect(sandbox.run(slow, input(0)).error).toContain('is paused');
    expect(sandbox.run(slow, input(0), true).json).toBe('{"a":1}');
    expect(sandbox.run(program(VENDOR), input(1)).json).toBeDefined();
  });
});

describe('CBOR', () => {
  const decode = decoder({ rules: [{ topic: 'c/{device}', format: 'cbor' }] });

  it(`is read like the same JSON (seed ${SEED})`, async () => {
    const asJson = decoder({ rules: [{ topic: 'c/{device}' }] });
    const leaf = fc.oneof(
      fc.integer(),
      fc.boolean(),
      fc.integer().map((each) => each / 1_000 + 0.0001),
      fc.constant('idle'),
    );
    const object = (value) =>
      fc.dictionary(fc.constantFrom('a', 'b', 'level'), value, { minKeys: 1, noNullPrototype: true });
    const property = fc.property(object(fc.oneof(leaf, object(leaf))), (value) => {
      expect(summary(decode('c/a', encode(value)))).toEqual(summary(asJson('c/a', value)));
    });
    await fc.assert(property, { seed: SEED });
  });

  it('is read as SenML if it has its keys', () => {
    const pack = [
      [
        [-3, 1_767_225_000],
        [0, 'temperature'],
        [1, 'K'],
        [2, 278.15],
      ],
      [
        [0, 'door'],
        [4, true],
        [6, 10],
      ],
    ];
    const updates = decode('c/a', encode(pack.map((record) => new Map(record))));
    expect(summary(updates)).toEqual([
      ['a', { temperature: 5 }],
      ['a', { door: true }],
    ]);
    expect(updates.map(({ reading }) => reading?.tsMs)).toEqual([1_767_225_000_000, 1_767_225_010_000]);
  });

  it('has short floats, integer keys, decimal fractions and tagged times', () => {
    // {"t": 21.3 as float32, 1: 1.5 as float16, "d": 273.15, "ts": 1(1767225000)}
    const updates = decode('c/a', Buffer.from('a46174fa41aa666601f93e006164c48221196ab3627473c11a6955b6a8', 'hex'));
    expect(summary(updates)).toEqual([['a', { t: 21.3, 1: 1.5, d: 273.15 }]]);
    expect(updates[0]?.reading?.tsMs).toBe(1_767_225_000_000);
    expect(summary(decode('c/a', encode({ d: 1234567.125 }, { float64: true })))).toEqual([['a', { d: 1234567.125 }]]);
  });

  it.each(['a2617401', 'a161740100', '9bffffffffffffffff', '81'.repeat(60_000)])('rejects damaged payload %#', (hex) =>
    expect(() => decode('c/a', Buffer.from(hex, 'hex'))).toThrow(/cannot be read as cbor/),
  );
});

describe('Protobuf', () => {
  const proto = `syntax = "proto3"; package farm; import "google/protobuf/timestamp.proto"; import "nanopb.proto";
    enum Mode { IDLE = 0; HEATING = 1; OFF = 2; }
    message Probe { float temperature = 1; }
    message Report { google.protobuf.Timestamp time = 1; float air_temperature = 2; optional sint32 rssi = 3; uint64 pulses = 4;
      Mode mode = 5; Probe soil = 6; string note = 7; oneof power { float volts = 8; bool mains = 9; } }`;
  const { root } = protobuf.parse(proto, { keepCase: true });
  const type = root.addJSON(protobuf.common.get('google/protobuf/timestamp.proto')?.nested ?? {}).lookupType('Report');
  const decode = decoder({ rules: [{ topic: 'p/{device}', format: 'protobuf', proto }] });

  it('is read with its .proto file', () => {
    const sent = {
      time: { seconds: 1_767_225_000, nanos: 5e8 },
      air_temperature: 21.3,
      rssi: -70,
      pulses: 2 ** 40,
      mode: 1,
      soil: { temperature: 4.1 },
      volts: 3.3,
    };
    const updates = decode('p/a', type.encode(sent).finish());
    expect(summary(updates)).toEqual([
      [
        'a',
        { air_temperature: 21.3, rssi: -70, pulses: 2 ** 40, mode: 'HEATING', 'soil.temperature': 4.1, volts: 3.3 },
      ],
    ]);
    expect(updates[0]?.reading?.tsMs).toBe(1_767_225_000_500);
  });

  it('stores a zero that was not sent, but no missing optional field', () => {
    expect(summary(decode('p/a', Buffer.from('2007', 'hex')))).toEqual([
      ['a', { air_temperature: 0, pulses: 7, mode: 'IDLE' }],
    ]);
    expect(summary(decode('p/a', Buffer.alloc(0)))).toEqual([['a', { air_temperature: 0, pulses: 0, mode: 'IDLE' }]]);
    expect(summary(decode('p/a', Buffer.from('2802', 'hex')))[0]?.[1]).toMatchObject({ mode: 'OFF' });
    const maps = decoder({
      rules: [
        {
          topic: 'p/{device}',
          format: 'protobuf',
          proto: 'syntax = "proto3"; message M { map<uint64, int32> m = 1; }',
        },
      ],
    });
    expect(summary(maps('p/a', Buffer.from('0a0408071005', 'hex')))).toEqual([['a', { 'm.7': 5 }]]);
    const older = decoder({
      rules: [
        {
          topic: 'p/{device}',
          format: 'protobuf',
          proto: 'syntax = "proto2"; message M { optional int32 a = 1; optional int32 b = 2; }',
        },
      ],
    });
    expect(summary(older('p/a', Buffer.from('0805', 'hex')))).toEqual([['a', { a: 5 }]]);
  });

  it.each([
    ['a text that is cut inside a character', 'proto3', 'string s = 2;', '080112026bc3', { s: 'k\ufffd' }],
    ['an empty text that was sent', 'proto3', 'string s = 2;', '08011200', { s: '' }],
    ['zeros after the message', 'proto3', '', '08010000', {}],
    ['the key 0, which is not sent', 'proto3', 'map<int64, int32> m = 2;', '080112021005', { 'm.0': 5 }],
    ['an enum value that the file lacks', 'proto2', 'enum E { ON = 1; } required E e = 2;', '08011007', { e: 7 }],
  ])('keeps a reading with %s', (_, syntax, field, hex, values) => {
    const proto = `syntax = "${syntax}"; message M { optional int32 a = 1; ${field} }`;
    const read = decoder({ rules: [{ topic: 'p/{device}', format: 'protobuf', proto }] });
    expect(summary(read('p/a', Buffer.from(hex, 'hex')))).toEqual([['a', { a: 1, ...values }]]);
  });

  it.each([
    Buffer.from('15cd', 'hex'),
    Buffer.from('{"air_temperature":21.5}'),
    Buffer.from('10e8072007', 'hex'),
    Buffer.from('f80101', 'hex'),
  ])('rejects a damaged payload, or one of another type: %#', (payload) =>
    expect(() => decode('p/a', payload)).toThrow(/cannot be read as protobuf/),
  );
});

describe('a new rule', () => {
  const draft = (request, samples: string[] = [], added: object[] = []) =>
    draftRule(request, {
      config: inputsSchema.parse({}),
      added: added.map((each) => ruleSchema.parse(each)),
      seen: samples.map((sample, at) => ({ topic: `lora/d${at}`, sample, account: 'hub', count: 1, lastMs: 0 })),
      fieldsOf: () => [],
    });

  it.each([
    TTN,
    'v3/#',
    'v3/+/devices/row-{n}/up',
    'application/+/device/+/event/up',
    'application/7/#',
    'application/+/device/a84041{n}/event/up',
  ])('refines the decoder of %s', (topic) =>
    expect(draft({ topic, codec: VENDOR })).toMatchObject({ topic, format: 'refine', codec: VENDOR }),
  );

  it.each([
    [['09C4', 'AAAA'], 'hex'],
    [['AAAA', 'CcT/'], 'base64'],
    [['09C4', '\t\u0001'], 'raw'],
    [[JSON.stringify(ttn(FRAME))], undefined],
    [[], undefined],
  ])('takes the encoding from the samples %j', (samples, encoding) =>
    expect(draft({ topic: 'lora/+', codec: VENDOR }, samples).encoding).toBe(encoding),
  );

  it('keeps its options when the codec changes, and drops the codec with its format', () => {
    const former = {
      topic: 'lora/{device}',
      format: 'codec',
      codec: VENDOR,
      file: 'a.js',
      port: 2,
      encoding: 'hex',
      scale: { port: 2 },
    };
    const fixed = { codec: `${VENDOR} `, file: 'b.js' };
    expect(draft({ topic: 'lora/+', ...fixed }, [], [former])).toMatchObject({ ...former, ...fixed });
    expect(draft({ topic: 'lora/+', offset: { port: 1 } }, [], [former])).toMatchObject(former);
    expect(draft({ topic: 'lora/+', format: 'json' }, [], [former])).toEqual(
      ruleSchema.parse({ topic: former.topic, scale: former.scale }),
    );
    const named = { ...former, topic: TTN, device: 'north' };
    expect(draft({ topic: TTN, ...fixed }, [], [named])).toMatchObject({ ...named, ...fixed });
  });

  it.each([
    [{ codec: 'function a() {\n}}', file: 'my.js' }, /does not load: my.js, line 2: SyntaxError/],
    [{ codec: 'function decode() {}' }, /defines no function decodeUplink, Decode or Decoder/],
    [{ codec: 'for (;;) {}' }, /exceeds 250000 steps/],
    [{ codec: 'import x from "./x.js"; export const decodeUplink = x;' }, /x\.js/],
    [{ proto: 'syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }' }, /--message: A, B/],
    [{ proto: 'syntax = "proto3"; import "b.proto"; message A { B b = 1; }' }, /no such Type or Enum 'B'/],
    [{ proto: 'message A {\n oops }' }, /line 2/],
    [{ format: 'protobuf' }, /is needed for the format protobuf/],
    [{ format: 'refine', codec: VENDOR }, /only on the topics of/],
  ])('is refused if its source does not load: %j', (request, cause) =>
    expect(() => draft({ topic: 'lora/{device}', ...request })).toThrow(cause),
  );
});
