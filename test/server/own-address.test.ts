import { expect, it } from 'vitest';
import type { MeshNetwork } from '../../core/site/local-mesh/index.ts';
import type { NodeState } from '../../server/folder.ts';
import { ownAddress } from '../../server/own-address.ts';

const [LAN, WIFI, VPN] = ['eth0 10.0.0.2', 'wlan0 10.0.5.2', 'wg0 10.9.0.2'];

/** Returns a function that gives node 1 a set of interfaces, each on a /24, and saves its choice. */
function nodeAt(hosts: string[], more: Partial<NodeState> = {}, options: Partial<MeshNetwork> = {}) {
  const nodes = hosts.map((host, at) => ({ number: at + 1, revision: 0, hostname: '', host, roles: [], keyPin: '' }));
  const state: NodeState = { siteId: '', own: 1, nodes, ...more };
  return (...present: string[]) => {
    const all = present.map((each) => {
      const [name = '', address = ''] = each.split(' ');
      return { name, address, cidr: `${address}/24`, hasDefaultRoute: false, isFloating: false };
    });
    const network = { listen: '::', bindAddress: '::', deviceHosts: [], ...options };
    const found = ownAddress(state, network, { interfaces: all, subnets: all });
    Object.assign(nodes[0] as object, { host: found.host });
    state.preferred = found.preferred;
    return found;
  };
}

it.each([VPN, WIFI, 'eth0 169.254.3.4', 'eth0 fd00::2'])('uses %s only while its own address is gone', (other) => {
  const has = nodeAt(['10.0.0.2']);
  const hosts = [[other, LAN], [other], [other, LAN], [other], [other, 'eth0 10.1.0.7']].map((all) => has(...all).host);
  const fallback = other.split(' ')[1];
  expect(hosts).toEqual(['10.0.0.2', fallback, '10.0.0.2', fallback, '10.1.0.7']);
});

it('returns to the LAN although its peer has fallen back to the same VPN', () => {
  const has = nodeAt(['10.9.0.2', '10.9.0.3'], { preferred: { address: '10.0.0.2' } });
  expect(has(VPN, LAN).host).toBe('10.0.0.2');
});

it('returns to a VPN over which the nodes joined', () => {
  const has = nodeAt(['10.9.0.2', '10.8.0.3']);
  expect([has(LAN, VPN).host, has(LAN).host, has(LAN, VPN).host]).toEqual(['10.9.0.2', '10.0.0.2', '10.9.0.2']);
});

it('leaves the VPN address on which an earlier release has left it', () => {
  for (const peers of [[], ['10.0.0.3']]) expect(nodeAt(['10.9.0.2', ...peers])(VPN, LAN).host).toBe('10.0.0.2');
});

it('keeps its address in the roster without a network, but does not serve it', () => {
  expect(nodeAt(['10.0.0.2'])()).toMatchObject({ host: '10.0.0.2', servedHosts: [] });
});

it('misses an advertised address only if the machine has had it', () => {
  const has = nodeAt(['10.0.0.2'], {}, { advertise: '10.0.0.2' });
  expect([WIFI, LAN, WIFI].map((each) => has(each).servedHosts.includes('10.0.0.2'))).toEqual([true, true, false]);
});

it('notices a floating address outside its subnets, even while it holds it', () => {
  const has = nodeAt(['10.0.0.2'], { floating: { address: '10.0.0.50', chosenMs: 1 } });
  const found = [has(LAN), has(), has(WIFI, 'eth0 10.0.0.50')];
  expect(found.map(({ isFloatingOffSubnet }) => isFloatingOffSubnet)).toEqual([false, false, true]);
});
