import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { syncDirectory } from '../../../core/base/files/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { migratedEntries } from '../../../migrations/kv.ts';
import { replayStorage } from '../consensus/index.ts';
import { GroupMachine } from '../coordination/drivers/log/index.ts';
import type { Coordinator, KeyValue } from '../coordination/index.ts';
import { encodeRequest } from '../coordination/state/index.ts';
import { readSeed, writeSeed } from './seed.ts';

/** A stopped gateway's KV store, in memory. */
export interface OfflineKv extends Pick<Coordinator, 'get' | 'transaction'> {
  entries(): KeyValue[];
  /** Replaces the gateway's Raft storage, so that it starts a new group with these keys. */
  reseed(entries: readonly KeyValue[]): Promise<void>;
}

/**
 * Loads a stopped gateway's KV store from the Raft storage or the seed file in its data folder. Resolves with undefined if the folder has
 * neither. Rejects with RAFT_STORAGE_DAMAGED.
 */
export async function openOfflineKv(dataDir: string, usesRaft: boolean, clock: Clock): Promise<OfflineKv | undefined> {
  const [directory, discarded] = [join(dataDir, 'consensus'), join(dataDir, 'consensus.discarded')];
  const machine = new GroupMachine({ client: randomUUID() });
  const { state } = machine;
  let index = usesRaft && existsSync(directory) ? await replayStorage(directory, machine, clock) : 0;
  if (index === 0) {
    const seed = readSeed(dataDir);
    if (seed === undefined) return undefined;
    machine.restore(seed);
  }
  return {
    entries: () => migratedEntries(state.query({ prefix: '' }).keyValues),
    get: async (key) => state.query({ key }).keyValues[0],
    async transaction(transaction) {
      const request = encodeRequest({ id: machine.nextId(), command: { type: 'transaction', ...transaction } });
      const { result } = state.apply(request, ++index);
      if (result.type === 'transaction') return result;
      throw new LatticeError('COORDINATION_REJECTED', JSON.stringify(result));
    },
    async reseed(entries) {
      await writeSeed(dataDir, entries, state.revision);
      if (existsSync(directory)) await rename(directory, discarded);
      await syncDirectory(dataDir);
      await rm(discarded, { recursive: true, force: true });
    },
  };
}
