import { hostname } from 'node:os';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { AdvertisedAddresses } from '../../../../gateway/cluster/bootstrap/advertised-addresses.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

it("replaces its own stored address, and follows its peers'", async () => {
  const clock = new VirtualClock();
  const coordinator = new MemoryCoordinator(new MemoryStore(clock));
  await coordinator.put('lattice/gateways/a', '10.0.0.1:1');
  await coordinator.put('lattice/gateways/b', '10.0.0.2:8281');
  const peers = new Map<string, unknown>();
  const addresses = new AdvertisedAddresses({
    name: 'a',
    members: ['a', 'b', 'c'],
    clock,
    coordinator,
    transport: { address: { host: '0.0.0.0', port: 7 }, setPeer: (peer) => `${peers.set(peer.name, peer)}` },
    log: pino({ level: 'silent' }),
  });
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  void addresses.run(stopped.signal);
  await expect.poll(() => addresses.of('a')).toBe(`${hostname()}:7`);
  expect([...peers.values()]).toEqual([{ name: 'b', host: '10.0.0.2', port: 8281 }]);
  await coordinator.put('lattice/gateways/c', '10.0.0.3:8281');
  await expect.poll(() => peers.get('c')).toMatchObject({ host: '10.0.0.3' });
});
