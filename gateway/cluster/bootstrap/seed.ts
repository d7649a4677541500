import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readProtectedFileSync, removeIfThere, writeProtectedFile } from '../../../core/base/files/index.ts';
import type { KeyValue } from '../coordination/index.ts';
import { snapshotPieces } from '../coordination/state/index.ts';

/* A seed is the KV state with which a new Raft group or an external engine starts. Every initial member needs the same one. */
const seedPath = (dataDir: string): string => join(dataDir, 'kv-seed');

/** Added to the backup's revision. Revisions are fencing tokens, so any issued after the backup must not be issued again. */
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

/** Deletes the seed file once the group's first snapshot is durable. A failure is harmless, since the snapshot takes precedence. */
export function removeSeed(dataDir: string): Promise<void> {
  return removeIfThere(seedPath(dataDir)).catch(() => {});
}
