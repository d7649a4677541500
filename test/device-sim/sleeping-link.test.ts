import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { LatticeError } from '../../core/base/errors/index.ts';
import { VirtualClock } from '../../core/base/time/index.ts';
import { createFleet, dryRun, parseScenario } from '../../device-sim/index.ts';
import { progressLine } from '../../device-sim/summary/text.ts';
import { cleanup, connect, OPERATOR, SITE_KEY, startBroker } from '../broker/support/harness.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/free-port.ts';
import { PlainBroker } from '../support/plain-broker.ts';

const SLEEPER = { kind: 'simulated', count: 1, intervalMs: 2_000, phaseJitter: false, sleeps: true };
const STATE = 'mesh/v1/home/sim-001/state';
const AVAILABILITY = 'mesh/v1/home/sim-001/availability';

/** Starts a device on a clock that only the test advances. Its first reading is due at once. */
async function startDevice(brokers: string[], device: object = {}, more: object = {}) {
  const clock = new VirtualClock(Date.now());
  const problem = Promise.withResolvers<LatticeError>();
  const scenario = parseScenario({ brokers, siteKey: SITE_KEY, fleets: [{ ...SLEEPER, ...device }], ...more });
  const fleet = await createFleet(scenario, { clock, onProblem: (_, error) => problem.resolve(error) });
  cleanup(() => fleet.end(0).then(() => fleet.stop()));
  fleet.start();
  clock.advance(0);
  const asleep = (counts: object) =>
    eventually(() => expect(fleet.summary()).toMatchObject({ connected: 0, ...counts }));
  return { clock, fleet, problem: problem.promise, asleep };
}

async function watchedBroker() {
  const { port } = await startBroker();
  const watcher = await connect(port);
  await watcher.mqtt.subscribeAsync(['mesh/v1/home/+/+', 'tele/#'], { qos: 1 });
  /** Resolves with a topic's payloads, once there are `count`. */
  const heard = async (topic: string, count: number): Promise<string[]> => {
    while (watcher.payloads(topic).length < count)
      await new Promise((resolve) => watcher.mqtt.once('message', resolve));
    return watcher.payloads(topic);
  };
  return { url: `mqtt://127.0.0.1:${port}`, heard };
}

const seqsOf = (payloads: string[]): number[] => payloads.map((payload) => JSON.parse(payload).seq);

describe('a device that sleeps', () => {
  it.each([1, 0])(
    'connects with its own login for each reading at QoS %i, and is offline only at the end',
    async (qos) => {
      const { url, heard } = await watchedBroker();
      const { clock, fleet, asleep } = await startDevice([url], { qos });
      for (const sent of [1, 2, 3]) {
        if (sent > 1) clock.advance(2_000);
        await asleep({ sent, outstanding: 0, reconnects: 0 });
        expect(progressLine(fleet.summary(), 0, 'an old problem')).toMatch(/^1\/1 devices up.* ms$/);
      }
      await fleet.stop();
      expect(seqsOf(await heard(STATE, 3))).toEqual([1, 2, 3]);
      expect(await heard(AVAILABILITY, 4)).toEqual(['online', 'online', 'online', 'offline']);
      expect(await heard('mesh/v1/home/sim-001/meta', 1)).toHaveLength(1);
    },
  );

  it.each(['cut', 'stalled'])('keeps a reading for the next wake while the network is %s', async (state) => {
    const { url, heard } = await watchedBroker();
    const phases = [
      { name: 'outage', durationS: 15, network: { state } },
      { name: 'recovery', durationS: 60 },
    ];
    const { clock, problem, asleep } = await startDevice([url], { intervalMs: 20_000 }, { phases });
    await nextTurn();
    clock.advance(10_000);
    expect(await problem).toMatchObject({ code: 'UNREACHABLE' });
    await asleep({ sent: 1, outstanding: 1 });
    clock.advance(10_000);
    expect(seqsOf(await heard(STATE, 2))).toEqual([1, 2]);
    expect(await heard(AVAILABILITY, 1)).toEqual(['online']);
  });

  it('tries the next broker after a failure, and sends kept readings when the run ends', async () => {
    const { url, heard } = await watchedBroker();
    const { clock, problem, asleep } = await startDevice(
      [`mqtt://127.0.0.1:${await freePort()}`, url],
      {},
      { stop: { afterReadings: 1 } },
    );
    await problem;
    clock.advance(500);
    await asleep({ sent: 1, acknowledged: 1 });
    expect(seqsOf(await heard(STATE, 1))).toEqual([1]);
  });

  it('aborts a wake that gets no PUBACK, which publishes its will, and sends the reading again', async () => {
    const broker = await new PlainBroker().start();
    cleanup(() => broker.kill());
    const release = broker.hold();
    const { clock, problem, asleep } = await startDevice([broker.url], { intervalMs: 20_000 });
    const availability = () =>
      broker.received.filter(({ kind }) => kind === 'availability').map(({ payload }) => payload);
    await eventually(() => expect(availability()).toEqual(['online']));
    // A late PUBACK of `meta` restarts the timeout.
    const isAborted = problem.then(() => true);
    while (!(await Promise.race([isAborted, nextTurn(false)]))) clock.advance(100);
    await eventually(() => expect(availability()).toEqual(['online', 'offline']));
    release();
    clock.advance(20_000 - clock.monotonicMs());
    await asleep({ sent: 2, acknowledged: 2, reconnects: 1 });
  });

  it('reports a wrong login', async () => {
    const { url } = await watchedBroker();
    const { problem } = await startDevice([url], {}, { siteKey: 'the key of another site' });
    expect(await problem).toMatchObject({ code: 'AUTH_FAILED' });
  });

  it("uses a dialect's topics", async () => {
    const { url, heard } = await watchedBroker();
    const { asleep } = await startDevice([url], { dialect: 'tasmota' }, { dialectLogin: OPERATOR });
    await asleep({ acknowledged: 1 });
    expect(await heard('tele/sim-001/LWT', 1)).toEqual(['Online']);
    expect(await heard('tele/sim-001/SENSOR', 1)).toEqual([expect.stringContaining('BME280')]);
  });

  it('does not wake during a dropout or with a dead battery', async () => {
    const { url, heard } = await watchedBroker();
    const faults = [
      { kind: 'dropout', atS: 1, durationS: 2 },
      { kind: 'battery-death', atS: 3, durationS: 2 },
    ];
    const { clock, fleet, asleep } = await startDevice([url], { faults });
    for (const acknowledged of [1, 1, 2, 2, 2]) {
      await asleep({ acknowledged });
      clock.advance(2_000);
    }
    await fleet.stop();
    expect(await heard(AVAILABILITY, 3)).toEqual(['online', 'online', 'offline']);
  });

  it('has the same readings in a dry run as one that stays connected', async () => {
    const readings = (sleeps: boolean) =>
      Array.fromAsync(
        dryRun({ ...parseScenario({ stop: { afterReadings: 5 }, fleets: [{ ...SLEEPER, sleeps }] }), seed: 1 }),
      );
    expect(await readings(true)).toHaveLength(5);
    expect(await readings(true)).toEqual(await readings(false));
  });

  it.each([
    [{ shadows: true }, 'shadows: true'],
    [{ commands: true }, 'commands: true'],
    [{ time: 'mesh' }, 'time: mesh'],
  ])('is refused with %o', (setting, named) => {
    expect(() => parseScenario({ ...setting, fleets: [SLEEPER] })).toThrow(
      `fleets.0.sleeps: \`${named}\` needs devices that stay connected`,
    );
  });
});
