import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readProtectedFileSync, removeIfThere, writeProtectedFile } from '../../../core/files/index.ts';
import type { KeyValue } from '../coordination/index.ts';
import { snapshotPieces } from '../coordination/state/index.ts';

/* A seed is the KV state with which a new Raft group starts. Every initial member needs the same one. */
const seedPath = (dataDir: string): string => join(dataDir, 'kv-seed');

/** Revisions are fencing tokens, so they skip those that the site may have issued after its backup. */
const REVISION_BUMP = 100_000_000;

export function writeSeed(dataDir: string, settled: readonly KeyValue[], backupRevision: number): Promise<void> {
  return writeProtectedFile(seedPath(dataDir), seedState(settled, backupRevision));
}

/** A snapshot of a KV state that contains only these keys. */
export function seedState(settled: readonly KeyValue[], knownRevision: number): Buffer {
  const revision = knownRevision + REVISION_BUMP;
  const header = { index: 0, outcomeHash: 0, revision, compactedRevision: revision };
  return Buffer.concat([...snapshotPieces(header, { settled, history: [], leases: [], clients: [] })]);
}

export function readSeed(dataDir: string): Buffer | undefined {
  return existsSync(seedPath(dataDir)) ? readProtectedFileSync(seedPath(dataDir)) : undefined;
}

/** Call once the group's first snapshot is durable. That snapshot overrides a seed which could not be removed. */
export function removeSeed(dataDir: string): Promise<void> {
  return removeIfThere(seedPath(dataDir)).catch(() => {});
}
