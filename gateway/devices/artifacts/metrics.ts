import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../../core/net/http/index.ts';
import type { ChunkFiles } from './chunk-files.ts';
import type { ChunkReconciler } from './chunk-reconciler.ts';

export function fillArtifactMetrics(
  registry: Registry,
  files: Pick<ChunkFiles, 'bytes' | 'count' | 'counters'>,
  reconciler: Pick<ChunkReconciler, 'missing' | 'counters'>,
): void {
  const gauge = (name: string, help: string, value: number): void => addGauge(registry, name, help).set(value);
  gauge('lattice_gateway_artifact_chunks', 'Artifact chunks on disk', files.count);
  gauge('lattice_gateway_artifact_bytes', 'Size of the artifact chunks on disk', files.bytes);
  gauge('lattice_gateway_artifact_chunks_missing', 'Assigned chunks that could not be fetched', reconciler.missing);
  const events = addCounter(registry, 'lattice_gateway_artifact_chunk_events_total', 'Artifact chunk events', [
    'event',
  ]);
  for (const [event, count] of Object.entries({ ...files.counters, ...reconciler.counters }))
    events.inc({ event }, count);
}
