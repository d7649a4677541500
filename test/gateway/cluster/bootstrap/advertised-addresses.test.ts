import { hostname } from 'node:os';
import { pino } from 'pino';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/time/index.ts';
import {
  AdvertisedAddresses,
  type AdvertisedAddressesOptions,
} from '../../../../gateway/cluster/bootstrap/advertised-addresses.ts';

const turns = async (): Promise<void> => {
  for (let turn = 0; turn < 20; turn++) await Promise.resolve();
};

it('publishes and learns addresses, warns once while they are unavailable, and not on stop', async () => {
  const told = new Map([['lattice/gateways/b', '10.0.0.2:8281']]);
  const peers: unknown[] = [];
  const warned: string[] = [];
  let isAway = false;
  const range = async () => {
    if (isAway) throw new Error('away');
    return { keyValues: [...told].map(([key, value]) => ({ key, value })) };
  };
  const put = async (key: string, value: string) => void told.set(key, value);
  const clock = new VirtualClock();
  const start = (): AdvertisedAddresses => {
    const addresses = new AdvertisedAddresses({
      name: 'a',
      members: ['a', 'b', 'c'],
      clock,
      coordinator: { range, put } as unknown as AdvertisedAddressesOptions['coordinator'],
      transport: { address: { host: '0.0.0.0', port: 7 }, setPeer: (peer) => `${peers.push(peer)}` },
      log: pino({ level: 'warn' }, { write: (line) => warned.push(line) }),
    });
    addresses.start();
    return addresses;
  };
  const addresses = start();
  await turns();
  expect(told.get('lattice/gateways/a')).toBe(`${hostname()}:7`);
  expect(peers).toEqual([{ name: 'b', host: '10.0.0.2', port: 8281 }]);
  expect(addresses.of('b')).toBe('10.0.0.2:8281');
  isAway = true;
  for (let look = 0; look < 3; look++) {
    clock.advance(1_000);
    await turns();
  }
  expect(warned).toHaveLength(1);
  addresses.stop();
  start().stop();
  await turns();
  expect(warned).toHaveLength(1);
});
