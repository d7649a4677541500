import { describe, expect, it } from 'vitest';
import { chooseFloating, laterChoice } from '../../server/floating-setting.ts';
import { node } from './support.ts';

const own = node(1);
const eth0 = { name: 'eth0', address: '192.0.2.1', cidr: '192.0.2.1/25', isFloating: false };
const listening = (bindAddress: string, advertise?: string) => ({
  network: { listen: bindAddress, bindAddress, advertise, deviceHosts: [own.host] },
});
const situation = {
  saved: undefined,
  own,
  nodes: [own, node(2), node(3, { isRemoved: true, portBase: 21_000 })],
  interfaces: [eth0],
  nowMs: 1_000,
  ...listening('0.0.0.0'),
};

describe('--floating-address', () => {
  it.each([
    ['pi.local', {}, 'one IPv4 address'],
    ['192.0.2.50/24', {}, 'without a port or prefix length'],
    ['fd00::50', {}, 'one IPv4 address'],
    ['', {}, 'one IPv4 address'],
    ['192.0.2.1', {}, 'an address of this machine'],
    ['192.0.2.2', {}, 'an address of node-2'],
    ['192.0.2.129', {}, 'not on a subnet of this machine (192.0.2.1/25 on eth0)'],
    ['127.0.0.2', {}, 'not on a subnet'],
    ['192.0.2.0', {}, 'network or broadcast'],
    ['192.0.2.127', {}, 'network or broadcast'],
    ['192.0.2.50', listening('127.0.0.1'), 'listens on loopback only'],
    ['192.0.2.50', listening('192.0.2.1'), 'listens on 192.0.2.1 only'],
    ['192.0.2.50', listening('0.0.0.0', '192.0.2.50'), '--advertise'],
    ['192.0.2.50', { nodes: [own, node(2, { portBase: 21_000 })] }, 'node-2 has another --port-base'],
  ])('refuses %j (%#)', (address, changes, cause) => {
    expect(() => chooseFloating(address, { ...situation, ...changes })).toThrow(cause);
  });

  it('accepts an address that keepalived has already put on this machine, or that a removed node had', () => {
    const held = { name: 'lattice:float', address: '192.0.2.3', cidr: '192.0.2.3/32', isFloating: true };
    const interfaces = [held, eth0];
    expect(chooseFloating('192.0.2.3', { ...situation, interfaces })).toEqual({
      address: '192.0.2.3',
      chosenMs: 1_000,
    });
  });

  it('is remembered, even before the network is up', () => {
    const saved = { address: '192.0.2.50', chosenMs: 1 };
    for (const wanted of [undefined, saved.address])
      expect(chooseFloating(wanted, { ...situation, saved, interfaces: [] })).toBe(saved);
    expect(chooseFloating('none', situation)).toBeUndefined();
  });

  it('is removed on every node, even by one whose clock is behind', () => {
    const saved = { address: '192.0.2.50', chosenMs: 5_000 };
    const removed = chooseFloating('none', { ...situation, saved });
    expect(removed).toEqual({ chosenMs: 5_001 });
    for (const other of [saved, undefined])
      expect([laterChoice(other, removed), laterChoice(removed, other)]).toEqual([removed, removed]);
  });

  it('resolves simultaneous choices alike on every node', () => {
    const [one, other] = ['192.0.2.50', '192.0.2.51'].map((address) => ({ address, chosenMs: 1 }));
    expect(laterChoice(one, other)).toBe(laterChoice(other, one));
  });
});
