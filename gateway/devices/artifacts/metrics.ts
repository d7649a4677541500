import type { Registry } from 'prom-client';
import { metricsNamed } from '../../../core/net/http/index.ts';
import type { ChunkFiles } from './chunk-files.ts';
import type { ChunkReconciler } from './chunk-reconciler.ts';

export function fillArtifactMetrics(
  registry: Registry,
  files: Pick<ChunkFiles, 'bytes' | 'count' | 'counters'>,
  reconciler: Pick<ChunkReconciler, 'missing' | 'counters'>,
): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_gateway_artifact');
  gauge('chunks', 'Artifact chunks on disk', files.count);
  gauge('bytes', 'Size of the artifact chunks on disk', files.bytes);
  gauge('chunks_missing', 'Assigned chunks that could not be fetched', reconciler.missing);
  counter('chunk_events', 'Artifact chunk events', { ...files.counters, ...reconciler.counters }, 'event');
}
