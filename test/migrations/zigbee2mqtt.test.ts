import { expect, it } from 'vitest';
import { volatileStore } from '../../core/inputs/declarations.ts';
import { decoder, NOW_MS, summary } from '../core/inputs/support.ts';

const HUB = 'zigbee2mqtt//zigbee2mqtt';

it('gives each device of 0.3.0 its own offline state, unless it has a newer one', () => {
  const store = volatileStore();
  const members = Object.entries({ up: false, down: true, back: true });
  store.set(HUB, 'members', members);
  for (const [device] of members) store.set(`${HUB}\0${device}`, 'isMember', true);
  store.set(`${HUB}\0back`, 'isOffline', false);
  const decode = decoder({}, store);
  const offlineAt = (receivedMs: number) =>
    summary(decode('zigbee2mqtt/bridge/state', 'offline', { receivedMs })).map(([device]) => device);
  expect(offlineAt(NOW_MS)).toEqual(['up', 'back']);
  expect([store.get(HUB, 'members'), store.get(`${HUB}\0up`, 'isMember')]).toEqual([undefined, undefined]);
  // A later message, and an earlier one that is read again.
  for (const atMs of [NOW_MS + 1, NOW_MS - 1]) expect(offlineAt(atMs)).toEqual(['up', 'back']);
});
