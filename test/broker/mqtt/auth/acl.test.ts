import { describe, expect, it } from 'vitest';
import { mayPublish, maySubscribe } from '../../../../broker/mqtt/auth/index.ts';
import { Permissions } from '../../../../broker/mqtt/auth/permissions.ts';
import type { Identity, Role } from '../../../../core/auth/index.ts';
import { discoveryFilters } from '../../../../core/protocol/index.ts';

const who = (role: Role, username = 'd1'): Identity => ({ role, username });

describe('permissions by role', () => {
  it.each([
    ['device', 'mesh/v1/home/d1/state', true],
    ['device', 'mesh/v1/home/d2/state', false],
    ['device', 'mesh/v1/away/d1/state', false],
    ['device', 'homeassistant/device/d1/config', false],
    ['device', 'mesh/v1/home/d1/time', true],
    ['device', 'mesh/v1/home/d2/time', false],
    ['device', 'mesh/v1/home/d1/shadow/update', true],
    ['device', 'mesh/v1/home/d1/shadow/update/delta', false],
    ['device', 'mesh/v1/home/d1/shadow/set', false],
    ['operator', 'mesh/v1/home/d1/shadow/set', true],
    ['device', 'mesh/v1/home/d1/reply', true],
    ['device', 'mesh/v1/home/d1/alert', false],
    ['gateway', 'mesh/v1/home/d1/alert', true],
    ['device', 'mesh/v1/home/d1/now', false],
    ['gateway', 'mesh/v1/home/d1/now', true],
    ['console', 'mesh/v1/home/d1/now', false],
    ['reader', 'mesh/v1/home/d1/now', false],
    ['gateway', 'mesh/v1/away/d2/state', true],
    ['gateway', 'homeassistant/device/d1/config', true],
    ['gateway', '$SYS/x', false],
    ['gateway', '$shard/1/mesh/v1/home/d1/state', false],
    ['console', 'mesh/v1/home/d1/state', false],
    ['reader', 'homeassistant/status', true],
    ['reader', 'mesh/v1/home/d1/state', false],
    ['operator', 'mesh/v1/home/d1/state', true],
    ['operator', 'elsewhere', true],
    ['operator', '$SYS/x', false],
  ] as const)('%s publishing to %s: %s', (role, topic, allowed) => {
    expect(mayPublish(who(role), 'home', topic)).toBe(allowed);
  });

  it.each([
    ['device', 'mesh/v1/home/d1/#', true],
    ['device', 'mesh/v1/home/+/state', true],
    ['device', 'mesh/v1/home/d1/now', true],
    ['device', 'mesh/v1/home/d2/now', false],
    ['device', '$SYS/#', true],
    ['gateway', '$shard/5/mesh/v1/#', true],
    ['gateway', '$shard/+/mesh/v1/+/+/state', true],
    ['gateway', '$shard/64/mesh/v1/#', false],
    ['gateway', '$shard/#', false],
    ['gateway', '$SYS/#', true],
    ['console', '$SYS/#', true],
    ['console', '#', true],
    ['reader', 'mesh/v1/#', true],
    ['device', '$SYS/lattice/brokers', true],
    ['device', '$SYS/lattice/+', true],
    ['device', '$SYS/broker/#', false],
    ['gateway', '$SYS/lattice/brokers', true],
    ['gateway', '$SYS/lattice/#', true],
    ['operator', '#', true],
    ['operator', 'lattice/v1/#', false],
    ['operator', 'homeassistant/#', true],
    ['operator', '$SYS/#', true],
    ['operator', '$shard/1/#', false],
    ['operator', '$shard/1/mesh/v1/#', true],
    ['operator', '$other/#', false],
  ] as const)('%s subscribing to %s: %s', (role, filter, allowed) => {
    expect(maySubscribe(who(role), 'home', filter)).toBe(allowed);
  });

  it('gives a device whose name would be a wildcard nothing', () => {
    for (const name of ['#', '+', 'a/b', '']) {
      expect(mayPublish(who('device', name), 'home', 'mesh/v1/home/d2/state')).toBe(false);
      expect(maySubscribe(who('device', name), 'home', 'mesh/v1/home/d2/state')).toBe(false);
    }
  });
});

it.each(['#', 'homeassistant/#'])("excludes Lattice's Home Assistant topics from a device's grant of %s", (allow) => {
  const policy = {
    site: 'home',
    acl: [{ allow, access: 'both' as const }],
    directory: { records: new Map(), version: 0 },
  };
  const [hub, user] = [new Permissions(policy, who('device'), 'id'), new Permissions(policy, who('reader'), 'id')];
  for (const topic of discoveryFilters('home', 'd2').map((filter) => filter.replaceAll('+', 'sensor'))) {
    expect([hub.mayPublish(topic), hub.mayClear(topic), user.mayClear(topic)], topic).toEqual([false, false, true]);
  }
  expect(hub.mayPublish('homeassistant/sensor/0x01/battery/config')).toBe(true);
});
