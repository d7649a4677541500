import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../core/http/index.ts';
import type { StateStatus } from '../../core/wire/index.ts';

/** Puts into a registry how this gateway is with the state that the gateways share. */
export function fillStateMetrics(registry: Registry, state: StateStatus): void {
  const gauge = (name: string, help: string, value: number): void => {
    addGauge(registry, `lattice_state_${name}`, help).set(value);
  };
  gauge('documents', 'Documents of the shared state', state.docs);
  gauge('entries', 'Values of the shared state, removals among them', state.entries);
  gauge('removals', 'Removals that not everybody is known to have heard of', state.removals);
  gauge('log_bytes', 'Bytes of the log of what has changed', state.logBytes);
  gauge('checkpoint_bytes', 'Bytes of the last checkpoint', state.checkpointBytes);
  gauge('held', 'Differences that wait for what they hang on', state.held);
  gauge('whole', '0 while a large difference is being taken in', Number(state.isWhole));
  const lag = addGauge(registry, 'lattice_state_peer_lag', 'Writes that another gateway is not known to have', [
    'peer',
  ]);
  for (const peer of state.peers) lag.set({ peer: peer.name }, peer.lag);
  const counter = (name: string, help: string, value: number): void => {
    addCounter(registry, `lattice_state_${name}_total`, help).inc(value);
  };
  counter('refused', 'Messages of others that were refused', state.refused);
  counter('diverged', 'Times that another gateway knew the same and had not the same', state.diverged);
}
