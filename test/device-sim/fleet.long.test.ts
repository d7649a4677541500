import { afterEach, describe, expect, it } from 'vitest';
import { deviceMetaSchema, gapSchema } from '../../core/protocol/index.ts';
import { createFleet, type Fleet, parseScenario } from '../../device-sim/index.ts';
import { eventually } from '../support/eventually.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { SteppedClock } from '../support/stepped-clock.ts';

const DEVICES = 20;

describe('a fleet against a real broker', () => {
  const brokers: PlainBroker[] = [];
  let fleet: Fleet | undefined;

  const broker = async (): Promise<PlainBroker> => {
    const started = await new PlainBroker().start();
    brokers.push(started);
    return started;
  };
  const run = async (input: object): Promise<Fleet> => {
    fleet = await createFleet(parseScenario({ seed: 1, rampUpMs: 100, ...input }), { clock: new SteppedClock() });
    fleet.start();
    return fleet;
  };
  const simulated = { kind: 'simulated', count: DEVICES, intervalMs: 50 };

  afterEach(async () => {
    await fleet?.stop();
    await Promise.all(brokers.splice(0).map((started) => started.kill()));
  });

  it('loses nothing when the broker is killed and started again: sent = acknowledged = received', async () => {
    const only = await broker();
    const running = await run({ brokers: [only.url], fleets: [simulated] });
    await eventually(() => expect(running.summary().connected).toBe(DEVICES));
    await eventually(() => expect(running.summary().acknowledged).toBeGreaterThan(200));
    await only.kill();
    await eventually(() => expect(running.summary().connected).toBe(0));
    await eventually(() => expect(running.summary().outstanding).toBeGreaterThan(100));
    await only.start();
    await eventually(() => expect(running.summary().connected).toBe(DEVICES));
    await running.stop();
    const { sent, acknowledged, outstanding, dropped, reconnects } = running.summary();
    const readings = only.readings();
    expect({ acknowledged, outstanding, dropped, reconnects }).toEqual({
      acknowledged: sent,
      outstanding: 0,
      dropped: 0,
      reconnects: DEVICES,
    });
    expect(readings.size).toBe(sent);
    // Duplicates are byte-identical.
    expect([...readings.values()].every((payloads) => payloads.size === 1)).toBe(true);
  });

  it('has counted everything before its devices disconnect', async () => {
    const only = await broker();
    const running = await run({ brokers: [only.url], fleets: [simulated] });
    await eventually(() => expect(running.summary().acknowledged).toBeGreaterThan(100));
    await running.end(5_000);
    const { sent, acknowledged, connected } = running.summary();
    expect({ acknowledged, connected }).toEqual({ acknowledged: sent, connected: DEVICES });
    const offline = (): number => only.received.filter(({ payload }) => payload === 'offline').length;
    expect(offline()).toBe(0);
    await running.stop();
    expect(running.summary()).toMatchObject({ sent, acknowledged });
    expect(offline()).toBe(DEVICES);
  });

  it('follows the shadow of a device, and reports unsupported settings', async () => {
    const only = await broker();
    const slow = { kind: 'simulated', prefix: 'slow', count: 1, intervalMs: 3_600_000 };
    await run({ brokers: [only.url], fleets: [slow], shadows: true });
    await eventually(() => expect(only.received.some(({ kind }) => kind === 'shadow/get')).toBe(true));
    const state = { intervalMs: 20, colour: 'red' };
    await only.say('mesh/v1/home/slow-001/shadow/update/delta', JSON.stringify({ version: 1, state }));
    await eventually(() => expect(only.readings().size).toBeGreaterThan(5));
    const report = only.received.find(({ kind }) => kind === 'shadow/update');
    expect(JSON.parse(report?.payload ?? '')).toMatchObject({
      state: { reported: { intervalMs: 20, refused: [{ setting: 'colour' }] } },
    });
    const current = { version: 2, metadata: {}, state: {} };
    await only.say('mesh/v1/home/slow-001/shadow/update/documents', JSON.stringify({ current }));
    await eventually(() =>
      expect(only.received.findLast(({ kind }) => kind === 'shadow/update')?.payload).toContain('"intervalMs":3600000'),
    );
  });

  it('spreads over two brokers and moves to the other when one dies', async () => {
    const [first, second] = [await broker(), await broker()];
    const running = await run({ brokers: [first.url, second.url], fleets: [simulated] });
    await eventually(() => expect(running.summary().connected).toBe(DEVICES));
    await eventually(() => expect(running.summary().acknowledged).toBeGreaterThan(100));
    const devicesOf = (one: PlainBroker): number => new Set(one.received.map(({ device }) => device)).size;
    const half = DEVICES / 2;
    await eventually(() => expect([devicesOf(first), devicesOf(second)]).toEqual([half, half]));
    await first.kill();
    await eventually(() => expect(devicesOf(second)).toBe(DEVICES));
    await eventually(() => expect(running.summary().connected).toBe(DEVICES));
    await running.stop();
    const { sent, acknowledged } = running.summary();
    expect(acknowledged).toBe(sent);
    expect(new Set([...first.readings().keys(), ...second.readings().keys()]).size).toBe(sent);
  });

  it('loses nothing over a network that is slow, stalls and is cut', async () => {
    const only = await broker();
    const phases = [
      { name: 'slow', durationS: 0.5, network: { delayMs: 30, jitterMs: 20 } },
      { name: 'stalled', durationS: 0.3, network: { state: 'stalled' } },
      { name: 'cut', durationS: 0.3, network: { state: 'cut' } },
      { name: 'well', durationS: 0.5 },
    ];
    const running = await run({ brokers: [only.url], fleets: [simulated], rampUpMs: 10, phases });
    await running.finished;
    await running.stop();
    const { sent, acknowledged, reconnects, phases: told } = running.summary();
    expect(acknowledged).toBe(sent);
    expect(only.readings().size).toBe(sent);
    expect(reconnects).toBeGreaterThan(0);
    expect(told.map(({ name }) => name)).toEqual(['slow', 'stalled', 'cut', 'well']);
    expect(told.reduce((sum, phase) => sum + phase.sent, 0)).toBe(sent);
    // A round trip passes through the injected delay twice, once in each direction.
    expect(told[0]?.latencyMs.p50).toBeGreaterThanOrEqual(60);
  });

  it('answers commands', async () => {
    const only = await broker();
    const running = await run({ brokers: [only.url], fleets: [{ ...simulated, count: 1 }], commands: true });
    const replies = (): unknown[] =>
      only.received.filter(({ kind }) => kind === 'reply').map(({ payload }) => JSON.parse(payload));
    await eventually(async () => {
      await only.say(`mesh/v1/home/${running.devices[0]}/cmd`, JSON.stringify({ id: 'c1', method: 'ping' }));
      expect(replies()[0]).toEqual({ id: 'c1', result: 'pong' });
    });
    await only.say(`mesh/v1/home/${running.devices[0]}/cmd`, JSON.stringify({ id: 'c2', method: 'fly' }));
    await eventually(() => expect(replies().at(-1)).toMatchObject({ id: 'c2', code: 'DEVICE_METHOD_UNKNOWN' }));
  });

  it('publishes online, its description, and finally offline, all retained', async () => {
    const only = await broker();
    const running = await run({
      brokers: [only.url],
      fleets: [{ ...simulated, count: 1 }],
      stop: { afterReadings: 5 },
    });
    await running.finished;
    await running.stop();
    const own = only.received.filter(({ kind }) => kind !== 'state');
    expect(own.map(({ kind, retain }) => [kind, retain])).toEqual([
      ['meta', true],
      ['availability', true],
      ['availability', true],
    ]);
    expect(own.slice(1).map(({ payload }) => payload)).toEqual(['online', 'offline']);
    expect(deviceMetaSchema.parse(JSON.parse(own[0]?.payload ?? ''))).toMatchObject({ source: 'simulated' });
    expect(running.summary().sent).toBe(5);
  });

  it('drops only at the limit, and declares the drops: received + declared = sent', async () => {
    const only = await broker();
    const running = await run({
      brokers: [only.url],
      queueReadingsMax: 25,
      fleets: [{ ...simulated, count: 3, intervalMs: 20 }],
    });
    await eventually(() => expect(running.summary().acknowledged).toBeGreaterThan(30));
    await only.kill();
    await eventually(() => expect(running.summary().dropped).toBeGreaterThan(20));
    await only.start();
    await eventually(() => expect(running.summary().connected).toBe(3));
    await eventually(() => expect(only.received.filter(({ kind }) => kind === 'gap').length).toBeGreaterThanOrEqual(3));
    await running.stop();
    const { sent, acknowledged, dropped } = running.summary();
    const declared = new Set<string>();
    for (const { device, kind, payload } of only.received) {
      if (kind !== 'gap') continue;
      const gap = gapSchema.parse(JSON.parse(payload));
      expect(gap.cause).toBe('SIM_QUEUE_FULL');
      for (let seq = gap.fromSeq; seq <= gap.toSeq; seq++) declared.add(`${device}/${gap.boot}/${seq}`);
    }
    const received = only.readings();
    expect(received.size).toBe(acknowledged);
    expect(declared.size).toBe(dropped);
    expect(received.size + declared.size).toBe(sent);
    expect([...declared].some((key) => received.has(key))).toBe(false);
  });
});
