import { afterEach, beforeEach, expect, it } from 'vitest';
import { volatileStore } from '../../../../core/inputs/declarations.ts';
import { createInputs, inputsSchema } from '../../../../core/inputs/index.ts';
import { DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';
import { DedupIndex } from '../../../../gateway/pipeline/accounting/index.ts';
import { Decoder } from '../../../../gateway/pipeline/ingest/decoder.ts';
import { SeriesTable } from '../../../../gateway/series/index.ts';
import { liveStateSink } from '../../../../gateway/wiring/device-notes.ts';
import { Site } from './site.ts';

let site: Site;
let declarations: ReturnType<typeof volatileStore>;

beforeEach(async () => {
  site = await Site.start();
  declarations = volatileStore();
});

afterEach(() => site.stop());

/** A gateway's decoder and live state. The alert site's devices stand in for the replicated state. */
function boot(): (state: object) => void {
  const table = new SeriesTable();
  const registry = new DeviceRegistry(table, { onNewest: (device) => site.devices.set('trv', device.entry()) });
  const skip = (): undefined => undefined;
  const devices = { get: () => site.devices.get('trv'), meta: skip };
  const state = { devices, noteInput: skip, noteFields: skip, admit: skip };
  const decoder = new Decoder({
    table,
    dedupIndex: new DedupIndex(),
    decoding: { site: 'home', timeZone: 'UTC', inputs: createInputs(inputsSchema.parse({}), declarations) },
    registry: liveStateSink({ registry, devices: { state } } as unknown as Parameters<typeof liveStateSink>[0]),
  });
  return (json) => {
    const receivedMs = site.clock.wallMs();
    const message = { topic: 'zigbee2mqtt/trv', payload: Buffer.from(JSON.stringify(json)), receivedMs, account: '' };
    const arrival = {
      ...message,
      tieBreak: 1,
      isLive: true,
      isInherited: false,
      mayBeReplay: false,
      counts: undefined,
    };
    expect(decoder.decode(arrival, receivedMs).refusals).toEqual([]);
  };
}

it.each([false, true])('a cached state or a setpoint resolves no silent alert (restarts: %s)', async (restarts) => {
  const first = boot();
  const publish = async (state: object, thenMs = 5_000): Promise<void> => {
    (restarts ? boot() : first)(state);
    await site.pass(thenMs);
  };
  await site.add({ when: 'silent', forMs: 60_000 });
  const seenMs = site.clock.wallMs();
  const cached = { temperature: 19, current_heating_setpoint: 20, last_seen: seenMs };
  await publish(cached, 90_000);
  expect(site.states).toEqual(['firing']);

  await publish(cached);
  await publish({ ...cached, current_heating_setpoint: 22 });
  // The hub republishes an older cached state, as after a power cut that left its database stale.
  await publish({ temperature: 18, last_seen: seenMs - 600_000 });
  expect(site.states).toEqual(['firing']);
  const metrics = { temperature: 19, current_heating_setpoint: 22 };
  expect(site.devices.get('trv')).toMatchObject({ lastSeenMs: seenMs, metrics });

  await publish({ ...cached, last_seen: site.clock.wallMs() });
  expect(site.states).toEqual(['firing', 'resolved']);
});
