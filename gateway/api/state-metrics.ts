import type { Registry } from 'prom-client';
import { addGauge, metricsNamed } from '../../core/net/http/index.ts';
import type { StateStatus } from '../../core/protocol/index.ts';

export function fillStateMetrics(registry: Registry, state: StateStatus): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_state');
  gauge('documents', 'Documents in the CRDT state', state.docs);
  gauge('entries', 'Entries in the CRDT state, including tombstones', state.entries);
  gauge('removals', 'Tombstones not yet acknowledged by every peer', state.removals);
  gauge('log_bytes', 'Size of the change log', state.logBytes);
  gauge('checkpoint_bytes', 'Bytes of the last checkpoint', state.checkpointBytes);
  gauge('held', 'Deltas waiting for causal dependencies', state.held);
  gauge('whole', '0 while a large delta is being merged', Number(state.isWhole));
  const lag = addGauge(registry, 'lattice_state_peer_lag', 'Writes not acknowledged by the peer', ['peer']);
  for (const peer of state.peers) lag.set({ peer: peer.name }, peer.lag);
  counter('refused', 'Rejected peer messages', state.refused);
  counter('diverged', 'Times that a peer had the same version but different content', state.diverged);
}
