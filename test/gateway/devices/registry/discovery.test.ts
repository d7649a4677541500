import { afterEach, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { Discovery } from '../../../../gateway/devices/registry/index.ts';
import { liveRegistry } from './live-registry.ts';

const STATE = 'homeassistant/lattice/lattice_home_d1/state';
const AVAILABILITY = 'homeassistant/lattice/lattice_home_d1/availability';

function setUp(isInUse?: (topic: string) => boolean, form: 'home-assistant' | 'openhab' = 'home-assistant') {
  const clock = new VirtualClock();
  const published: { topic: string; payload: Record<string, unknown> }[] = [];
  const states: [values: unknown, retain: boolean][] = [];
  const availability: [state: string, retain: boolean][] = [];
  let failures = 0;
  const { registry, note } = liveRegistry({
    onDescribed: (device) => discovery.noteDescribed(device),
    onAvailability: (device) => discovery.noteValues(device, 0),
    beforeToggle: (device) => discovery.noteToggle(device),
    onNewest: (device, change) => discovery.noteValues(device, change),
  });
  const discovery: Discovery = new Discovery({
    clock,
    registry,
    softwareVersion: '1.2.3',
    form,
    isInUse,
    publish: async (topic, payload, retain) => {
      if (failures-- > 0) throw new Error('not connected');
      if (topic === STATE) states.push([payload && JSON.parse(payload), retain]);
      else if (topic === AVAILABILITY) availability.push([payload, retain]);
      else published.push({ topic, payload: payload && JSON.parse(payload) });
    },
  });
  stop = () => discovery.stop();
  const round = async (): Promise<void> => {
    clock.advance(500);
    await new Promise(setImmediate);
  };
  const failNext = (times: number): void => {
    failures = times;
  };
  return { note, clock, states, availability, registry, discovery, published, round, failNext };
}

let stop = (): void => {};
afterEach(() => stop());

describe('Discovery', () => {
  it('announces the devices of a large fleet once their topics are in use, with their latest values', async () => {
    let isSubscribed = false;
    const { note, published, states, round } = setUp((topic) => isSubscribed && topic.endsWith('/config'));
    for (let at = 0; at < 1_000; at++) note({ temperature: 20 }, { device: `early-${at}` });
    note({ temperature: 21 });
    const configs = () => published.filter(({ topic }) => topic.endsWith('/config')).length;
    for (let rounds = 0; rounds < 8; rounds++) await round();
    note({ temperature: 22 }, { atMs: 2 });
    await round();
    expect([configs(), states]).toEqual([1_000, []]);
    isSubscribed = true;
    await round();
    expect([configs(), states]).toEqual([1_001, [[{ temperature: 22 }, true]]]);
  });

  it('announces a device once for all metrics that come together, and again when there is a new one', async () => {
    const { note, published, round } = setUp();
    note({ temperature: 20 });
    note({ humidity: 40 });
    await round();
    expect(published.map(({ topic }) => topic)).toEqual(['homeassistant/device/lattice_home_d1/config']);
    expect(Object.keys(published[0]?.payload['cmps'] as object)).toEqual(['humidity', 'temperature']);
    note({ temperature: 20 });
    await round();
    expect(published).toHaveLength(1);
    note({ co2: 400 });
    await round();
    expect(published).toHaveLength(2);
  });

  it("removes a forgotten metric's sensor, also after a failed publish, and then leaves it out", async () => {
    const { note, registry, discovery, published, round, failNext } = setUp();
    note({ temperature: 20, dew: 9 });
    await round();
    discovery.forgetMetric(registry.find('home', 'd1')!, 'dew');
    failNext(1);
    for (let rounds = 0; rounds < 4; rounds++) await round();
    const sensors = published.map(({ payload }) => (payload['cmps'] as Record<string, unknown>)['dew']);
    expect(sensors).toEqual([expect.objectContaining({ name: 'dew' }), { p: 'sensor' }, undefined]);
  });

  it("clears the openHAB topic of a forgotten metric, even the device's last", async () => {
    const { note, registry, discovery, published, round } = setUp(undefined, 'openhab');
    note({ dew: 9 });
    await round();
    discovery.forgetMetric(registry.find('home', 'd1')!, 'dew');
    await round();
    expect(published.slice(1)).toEqual([{ topic: published[0]?.topic, payload: '' }]);
  });

  it('also announces metrics that arrive during an announcement', async () => {
    const { note, published, round } = setUp();
    note({ temperature: 20 });
    const announced = round();
    note({ humidity: 40 });
    await announced;
    await round();
    expect(Object.keys(published.at(-1)?.payload['cmps'] as object)).toEqual(['humidity', 'temperature']);
  });

  it('names an availability topic only for a device that has one', async () => {
    const { note, registry, published, round } = setUp();
    note({ temperature: 20 });
    await round();
    const topicsOf = (index: number) => {
      const components = published[index]?.payload['cmps'] as { temperature: { avty: { t: string }[] } } | undefined;
      return components?.temperature.avty.map(({ t }) => t);
    };
    expect(topicsOf(0)).toEqual([STATE]);
    registry.noteAvailability('home', 'd1', 'online');
    await round();
    expect(topicsOf(1)).toEqual([AVAILABILITY, STATE]);
  });

  it("retains each change of a device's availability, since the device may not, and clears it on removal", async () => {
    const { note, registry, discovery, availability, round, failNext } = setUp();
    note({ temperature: 20 });
    for (const state of ['online', 'online', 'offline', 'online'] as const) {
      registry.noteAvailability('home', 'd1', state);
      if (state === 'offline') failNext(1);
      await round();
      await round();
    }
    discovery.noteRemoved(registry.find('home', 'd1')!);
    await round();
    expect(availability).toEqual(['online', 'offline', 'online', ''].map((state) => [state, true]));
  });

  it("keeps a sensor's type while it is unavailable", async () => {
    const { note, registry, published, round } = setUp();
    note({ temperature: 20, door: true });
    note({ humidity: 40 }, { unavailable: ['door', 'never seen'] });
    expect(registry.get('home', 'd1')?.metrics).toEqual({ temperature: 20, humidity: 40, door: null });
    await round();
    expect(published[0]?.payload['cmps']).toMatchObject({ door: { p: 'binary_sensor' } });
  });

  it('merges numbers and retains them once a minute, but skips no change of a binary sensor', async () => {
    const { clock, states, note, round } = setUp();
    const send = async (...all: Record<string, number | boolean>[]): Promise<unknown> => {
      for (const metrics of all) note(metrics);
      await round();
      return states.splice(0);
    };
    expect(await send({ n: 1, door: false })).toEqual([[{ n: 1, door: false }, true]]);
    expect(await send({ n: 1 })).toEqual([]);
    expect(await send({ n: 2 }, { n: 3 })).toEqual([[{ n: 3, door: false }, false]]);
    clock.advance(60_000);
    expect(await send()).toEqual([[{ n: 3, door: false }, true]]);
    expect(await send({ door: true }, { door: false })).toEqual([
      [{ n: 3, door: true }, false],
      [{ n: 3, door: false }, true],
    ]);
  });

  it('retries a failed publish', async () => {
    const { note, published, round, failNext } = setUp();
    failNext(1);
    note({ temperature: 20 });
    await round();
    expect(published).toHaveLength(0);
    await round();
    expect(published).toHaveLength(1);
  });

  it('announces everything again when Home Assistant starts, and never a probe', async () => {
    const { note, discovery, published, round } = setUp();
    note({ temperature: 20 });
    note({ temperature: 20 }, { device: 'lattice-doctor-broker-1-1' });
    await round();
    discovery.announceAll();
    await round();
    expect(published.map(({ topic }) => topic)).toEqual(Array(2).fill('homeassistant/device/lattice_home_d1/config'));
  });
});
