import type { Machine } from '../../core/site/local-mesh/index.ts';

const NAMES: Record<string, string[]> = {
  'hub.lan': ['fd00::10', '192.168.1.10'],
  hub: ['127.0.1.1'],
  'nas.lan': ['192.168.1.20'],
};

/** A machine with two networks and Docker. */
export const fakeMachine: Machine = {
  interfaces: () => [
    { name: 'docker0', address: '172.17.0.1', hasDefaultRoute: false },
    { name: 'wlan0', address: '10.0.0.1', hasDefaultRoute: false },
    { name: 'eth0', address: 'fd00::10', hasDefaultRoute: true },
    { name: 'eth0', address: '192.168.1.10', hasDefaultRoute: true },
  ],
  resolve: async (name) => NAMES[name] ?? [],
};
