import { expect, it } from 'vitest';
import { OneWayPeers } from '../../server/one-way-peers.ts';

it('reports an unreachable peer only while it keeps calling', () => {
  const peers = new OneWayPeers();
  const callAt = (seconds: number): boolean => {
    peers.called('node-2', seconds * 1_000);
    return peers.has('node-2', seconds * 1_000);
  };
  expect([0, 2, 32, 62].map(callAt)).toEqual([false, false, true, true]);
  expect(peers.has('node-2', 120_000)).toBe(false);
  expect([300, 330].map(callAt)).toEqual([false, true]);
  peers.reached('node-2');
  expect(peers.has('node-2', 330_000)).toBe(false);
});
