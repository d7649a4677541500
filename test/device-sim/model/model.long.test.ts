import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { createFleet, dryRun, parseScenario } from '../../../device-sim/index.ts';
import { eventually } from '../../support/eventually.ts';
import { PlainBroker } from '../../support/plain-broker.ts';
import { SteppedClock } from '../../support/stepped-clock.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-model-'));
afterAll(() => rmSync(folder, { recursive: true }));
writeFileSync(join(folder, 'package.json'), '{"type":"commonjs"}');

function write(name, source) {
  writeFileSync(join(folder, name), source);
  return join(folder, name);
}
/** The body is on line 2. */
const model = (name, body) =>
  write(name, `import { defineDevice } from 'lattice-mesh';\nexport default defineDevice(${body});`);

async function dry(fleet, { seed = 1, afterS = 5, historyMs } = {}) {
  const scenario = parseScenario({ seed, stop: { afterS }, fleets: [{ kind: 'model', ...fleet }] });
  return Array.fromAsync(dryRun(scenario, { historyMs }));
}
const valuesOf = (readings, metric) => readings.map(({ payload }) => JSON.parse(payload)[metric]);

const tank = model(
  'tank.ts',
  `{
  metrics: { level: {}, seconds: { kind: 'counter' } },
  settings: { intervalMs: 1000, factor: 1 },
  start({ random, settings }) {
    let seconds: number = 0;
    return {
      step(elapsedMs) { seconds += elapsedMs / 1000; },
      read: async () => ({ level: random() * settings.factor, seconds }),
      switches: { pump() {} },
      methods: { echo: ({ text }) => text },
    };
  },
}`,
);

describe('a model in virtual time', () => {
  it('gives the same readings for the same seed, and each device its own', async () => {
    const [first, again, other] = [
      await dry({ file: tank, count: 2 }),
      await dry({ file: tank, count: 2 }),
      await dry({ file: tank, count: 2 }, { seed: 2 }),
    ];
    expect(again).toEqual(first);
    expect(new Set(valuesOf([...first, ...other], 'level')).size).toBe(first.length + other.length);
    expect(new Set(first.map(({ topic }) => topic))).toEqual(
      new Set(['mesh/v1/home/tank-001/state', 'mesh/v1/home/tank-002/state']),
    );
  });

  it('continues from its history, and has faults only after it', async () => {
    const faults = [{ kind: 'error-value', metric: 'level', value: -1, atS: 2, durationS: 2 }];
    const readings = await dry({ file: tank, phaseJitter: false, faults }, { historyMs: 3_000 });
    expect(valuesOf(readings, 'seconds').map(Math.round)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    expect(valuesOf(readings, 'level').map((level) => level === -1)).toEqual([0, 0, 0, 0, 1, 1, 0, 0].map(Boolean));
  });

  it('runs timers between readings, and imports local TypeScript under any of its spellings', async () => {
    for (const name of ['a', 'b']) write(`${name}.ts`, `export const ${name}: number = 125;`);
    const file = write(
      'door.ts',
      `import { a } from './a.js'; import { b } from './b';
      export default { metrics: { atMs: {} }, start({ clock, report }) {
        const startMs = clock.now();
        clock.after(a + b, report);
        return { read: () => ({ atMs: clock.now() - startMs }) };
      } };`,
    );
    expect(valuesOf(await dry({ file, phaseJitter: false }, { afterS: 10 }), 'atMs')).toEqual([1, 250, 10_000]);
  });

  it.each([
    [
      'read',
      '{ metrics: {}, start: () => ({ read() { throw new Error("No probe"); } }) }',
      /^read-001, at .*read\.ts:2: No probe\.$/,
    ],
    [
      'timer',
      '{ metrics: {}, start: ({ clock }) => (clock.after(5, () => null.x), { read() {} }) }',
      /^timer-001, at .*timer\.ts:2: /,
    ],
    ['start', '{ metrics: {}, async start() { JSON.parse("{"); } }', /^start-001, at .*start\.ts:2: /],
    ['syntax', '{ metrics: {,} }', /syntax\.ts:2: /],
    ['unit', '{ metrics: { a: { units: "L" } }, start() {} }', /unit\.ts:2: metrics\.a: Unrecognized key/],
  ])('names the place of a fault in %s', async (name, body, message) => {
    await expect(dry({ file: model(`${name}.ts`, body) })).rejects.toThrow(message);
  });

  it('refuses a file without a device, and settings or faults that the device lacks', async () => {
    await expect(dry({ file: write('needs.ts', 'import "nope";') })).rejects.toThrow(
      /^\S+needs\.ts: Cannot find package/,
    );
    await expect(dry({ file: write('empty.ts', '') })).rejects.toThrow('export default defineDevice');
    await expect(dry({ file: join(folder, 'none.ts') })).rejects.toThrow('does not exist');
    await expect(dry({ file: tank, settings: { factr: 2 } })).rejects.toThrow('factr');
    await expect(
      dry({ file: tank, faults: [{ kind: 'stuck', metric: 'depth', atS: 1, durationS: 1 }] }),
    ).rejects.toThrow('depth');
  });

  it('refuses a numeric fault on a state, which can only be stuck', async () => {
    const file = model(
      'contact.ts',
      `{ metrics: { door: { kind: 'state' } }, start: () => ({ read: () => ({ door: true }) }) }`,
    );
    const faulty = (fault) => dry({ file, faults: [{ metric: 'door', atS: 1, durationS: 1, ...fault }] });
    await expect(faulty({ kind: 'spike', size: 1 })).rejects.toThrow('door, which is a state, not a number');
    expect(valuesOf(await faulty({ kind: 'stuck' }), 'door')).toContain(true);
  });
});

describe('on a broker', () => {
  async function live(shape, deps = {}) {
    const broker = await new PlainBroker().start();
    const client = await connectAsync(broker.url);
    const heard = new Map();
    client.on('message', (topic, payload) => heard.set(topic, payload));
    await client.subscribeAsync('#');
    const scenario = parseScenario({
      seed: 1,
      brokers: [broker.url],
      fleets: [{ intervalMs: 200, count: 2, ...shape }],
    });
    const fleet = await createFleet(scenario, { clock: new SteppedClock(), isChecked: true, ...deps });
    onTestFinished(async () => {
      await Promise.all([fleet.stop(), client.endAsync(true)]);
      await broker.kill();
    });
    fleet.start();
    await eventually(() => expect(fleet.summary().received?.readings).toBeGreaterThan(4));
    const hears = (topic, expected) => eventually(() => expect(String(heard.get(topic))).toMatch(expected));
    const ends = async () => {
      await fleet.end(5_000);
      expect(fleet.summary().received).toMatchObject({ readings: fleet.summary().sent, lost: 0, duplicated: 0 });
    };
    return { say: (...message) => client.publishAsync(...message), hears, heard, ends };
  }

  it('has switches, methods and settings, and continues the state of its history', async () => {
    const lines = [];
    const write = async (batches) => {
      for await (const { text } of batches) lines.push(...text.trim().split('\n'));
    };
    const { say, hears, ends } = await live({ kind: 'model', file: tank }, { history: { durationMs: 100_000, write } });
    expect(lines.length).toBeGreaterThanOrEqual(998);
    expect(lines[0]).toMatch(
      /^reading,device=tank-00\d,site=home level=[\d.]+,seconds=[\d.]+,pump=0,boot="simulated" \d{19}$/,
    );
    const at = 'mesh/v1/home/tank-001';
    await hears(`${at}/state`, /"seconds":1\d\d\b/);
    await say(`${at}/cmd`, '{"id":"a","method":"gpio","params":{"output":"pump","value":1}}');
    await hears(`${at}/state`, '"pump":true');
    await say(`${at}/cmd`, '{"id":"b","method":"echo","params":{"text":"hello"}}');
    await hears(`${at}/reply`, 'hello');
    await say(`${at}/shadow/update/delta`, '{"version":1,"state":{"factor":0}}');
    await hears(`${at}/state`, '"level":0,');
    await say(`${at}/shadow/update/delta`, '{"version":2,"state":{"intervalMs":300000}}');
    await hears(`${at}/meta`, '"reportIntervalMs":300000');
    await ends();
  });

  it.each([false, true])(
    'imitates a binary firmware on one shared topic, and checks for loss; sleeps: %s',
    async (sleeps) => {
      const file = model(
        `radio-${sleeps}.ts`,
        `{ metrics: { gain: {} }, start({ name }) {
        let gain = 1;
        return { read: () => ({ gain }), imitate: {
          topic: 'radio/up',
          payload: ({ gain }) => Uint8Array.of(0xff, gain),
          subscribe: ['radio/down/+'],
          onConnect: (publish) => publish('radio/up', { hello: name }),
          onMessage({ payload }, publish) { gain = payload[0]; publish('radio/ack', { gain }); },
        } };
      } }`,
      );
      const { say, heard, ends } = await live({ kind: 'model', file, sleeps });
      await say('radio/down/all', Buffer.of(0xfe), { retain: true });
      await eventually(() => {
        expect([String(heard.get('radio/ack')), heard.get('radio/up')]).toEqual([
          '{"gain":254}',
          Buffer.of(0xff, 0xfe),
        ]);
      });
      expect([...heard.keys()].filter((topic) => !topic.startsWith('radio/'))).toEqual([]);
      await ends();
    },
  );

  const plug = {
    kind: 'simulated',
    prefix: 'plug',
    metrics: { power: { kind: 'walk', start: 50, min: 40, max: 60, sdPerMinute: 1 } },
  };

  it('switches a Tasmota plug, also with its timer', async () => {
    const { say, hears, ends } = await live({ ...plug, dialect: 'tasmota' });
    await hears('stat/plug-001/POWER', 'ON');
    await say('cmnd/plug-001/POWER', 'toggle');
    await hears('stat/plug-001/RESULT', '{"POWER":"OFF"}');
    await hears('tele/plug-001/SENSOR', '"ENERGY":{"Power":0}');
    await say('cmnd/plug-002/TimedPower1', '300');
    await hears('stat/plug-002/POWER', 'OFF');
    await say('cmnd/plug-002/Dimmer', '5');
    await hears('stat/plug-002/RESULT', 'Unknown');
    await ends();
  });

  it('switches a zigbee2mqtt plug, also with its timer', async () => {
    const { say, hears, ends } = await live({ ...plug, dialect: 'zigbee2mqtt' });
    await hears('zigbee2mqtt/plug-001', '"state":"ON"');
    await say('zigbee2mqtt/plug-001/set/state', 'OFF');
    await hears('zigbee2mqtt/plug-001', '"power":0,"state":"OFF"');
    await say('zigbee2mqtt/plug-002/set', '{"state":"ON","on_time":0.3}');
    await hears('zigbee2mqtt/plug-002', '"state":"OFF"');
    await ends();
  });

  it("maps a dialect's commands to a model's switches", async () => {
    const { say, hears, ends } = await live({ kind: 'model', file: tank, dialect: 'zigbee2mqtt' });
    await say('zigbee2mqtt/tank-002/set', '{"state":"ON"}');
    await hears('zigbee2mqtt/tank-002', '"state":"ON"');
    await ends();
  });
});
