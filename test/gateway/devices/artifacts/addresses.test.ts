import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import {
  gatewayAddresses,
  keepAddressesAnnounced,
  reachableUrls,
} from '../../../../gateway/devices/artifacts/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { fakeMachine } from '../../../support/fake-machine.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

it('announces every address of a wildcard listener, and withdraws one that is gone', async () => {
  const clock = new VirtualClock();
  const group = new MemoryCoordinator(new MemoryStore(clock));
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  let interfaces = fakeMachine.interfaces();
  const urls = () => reachableUrls('http://0.0.0.0:8181', undefined, interfaces);
  void keepAddressesAnnounced(group, { site: 'home', name: 'gateway-1', urls, clock, signal: stopped.signal });
  const announces = (...expected: string[]) =>
    eventually(async () => {
      clock.advance(15_000);
      expect([...(await gatewayAddresses(group, 'home')).values()]).toEqual(expected);
    });

  await announces('http://192.168.1.10:8181', 'http://10.0.0.1:8181');
  interfaces = interfaces.filter(({ name }) => name !== 'eth0');
  await announces('http://10.0.0.1:8181');
});
