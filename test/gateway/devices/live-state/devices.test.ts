import { expect, it } from 'vitest';
import { SharedDevices } from '../../../../gateway/devices/live-state/devices.ts';
import { folder, gateway } from '../../cluster/crdt/gateways.ts';
import { settingsOf } from '../../metrics/site.ts';

it("prefers the shared state of a third-party device on the gateway that gets only the device's meta topic", async () => {
  const shared = await gateway('a', await folder());
  for (const [leaf, value] of Object.entries({ input: 'zigbee2mqtt', availability: 'online', seen: 2, 'm.power': 5 }))
    shared.write({ collection: 'device', key: 'home/meter', leaf: `=${leaf}` }, value);
  const devices = new SharedDevices(shared.state, { refresh: () => {}, unsaved: () => undefined }, settingsOf(shared));
  const restored = { site: 'home', device: 'meter', meta: undefined, lastSeenMs: undefined, metrics: { power: 1 } };
  expect(devices.complete({ ...restored, availability: 'offline' })).toMatchObject({
    availability: 'online',
    metrics: { power: 5 },
  });
});
