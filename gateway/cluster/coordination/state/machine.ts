import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { KeyRange, KeyValue, Transaction, WatchBatch, WatchEvent } from '../../../../core/protocol/kv-store.ts';
import { AppliedRequests } from './applied-requests.ts';
import { type Command, type CommandResult, decodeRequest, type RequestId } from './commands.ts';
import { type HeldLease, LeaseTable } from './leases.ts';
import { STATE_LIMITS, type StateLimits } from './limits.ts';
import { readSnapshot, snapshotPieces } from './snapshot.ts';
import { MvccStore } from './store.ts';
import { applyTransaction, checkRange } from './transaction.ts';

export interface ApplyResult {
  /** Undefined if the entry was not a valid request. */
  id?: RequestId;
  result: CommandResult;
  /** The request is a duplicate: `result` is the original result and nothing changed. */
  repeated: boolean;
  /** The new revision's events, for watches. */
  batch?: WatchBatch;
}

/**
 * The replicated KV store's state machine. It applies committed commands in log order, and the same commands give byte-identical
 * state. It has no clock or network: the leader's Lessor expires leases through the log.
 */
export class CoordinationMachine {
  readonly #limits: StateLimits;
  #store = new MvccStore();
  #leases: LeaseTable;
  #requests: AppliedRequests;
  #index = 0;
  #outcomeHash = 0;

  constructor(limits: StateLimits = STATE_LIMITS) {
    this.#limits = limits;
    this.#leases = new LeaseTable(limits.leasesMax);
    this.#requests = new AppliedRequests(limits);
  }

  get revision(): number {
    return this.#store.revision;
  }

  get compactedRevision(): number {
    return this.#store.compactedRevision;
  }

  get appliedIndex(): number {
    return this.#index;
  }

  /** Running CRC-32 of all entries' outcomes. Members at the same appliedIndex must have the same value. Far cheaper than digest(). */
  get outcomeHash(): number {
    return this.#outcomeHash;
  }

  get keys(): number {
    return this.#store.keys;
  }

  /** Approximate size of keys and history. */
  get bytes(): number {
    return this.#store.bytes;
  }

  /** The part of `bytes` that is history, needed only by watches and by reads at past revisions. */
  get historyBytes(): number {
    return this.#store.historyBytes;
  }

  /** The oldest revision to compact to that leaves at most historyBytesMax of history. */
  revisionLeaving(historyBytesMax: number): number {
    return this.#store.revisionLeaving(historyBytesMax);
  }

  leases(): Iterable<HeldLease> {
    return this.#leases;
  }

  lease(id: string): HeldLease | undefined {
    return this.#leases.get(id);
  }

  /**
   * Applies a log entry. Invalid bytes give the same error result on every member, and empty bytes are a new leader's no-op
   * entry. Throws INTERNAL unless the index is above appliedIndex.
   */
  apply(entry: Uint8Array, index: number): ApplyResult {
    if (index <= this.#index) {
      throw new LatticeError('INTERNAL', `Entry ${index} cannot be applied after entry ${this.#index}.`);
    }
    this.#index = index;
    const applied = this.#apply(entry, index);
    this.#outcomeHash = crc32(outcomeText(index, applied), this.#outcomeHash);
    return applied;
  }

  /**
   * Reads up to `limit` keys in order, as of `revision` (default: the newest). Throws REVISION_COMPACTED, REVISION_IN_FUTURE or
   * COORDINATION_REJECTED.
   */
  query(
    range: KeyRange,
    options: { revision?: number; limit?: number } = {},
  ): { keyValues: KeyValue[]; hasMore: boolean; revision: number } {
    checkRange(range, this.#limits);
    return { ...this.#store.range(range, options), revision: this.revision };
  }

  /** A revision's events in order; empty if it is not retained. The oldest retained revision lacks previous values. */
  eventsAt(revision: number): WatchEvent[] {
    return this.#store.eventsAt(revision);
  }

  snapshot(): Uint8Array {
    return Buffer.concat([...this.snapshotPieces()]);
  }

  /** The current state in chunks of about 64 KiB. Entries may be applied between chunks without affecting the result. */
  snapshotPieces(): Iterable<Uint8Array> {
    // Shallow copies suffice for a consistent snapshot, since stored key versions are immutable.
    return snapshotPieces(
      {
        index: this.#index,
        outcomeHash: this.#outcomeHash,
        revision: this.revision,
        compactedRevision: this.compactedRevision,
      },
      {
        settled: [...this.#store.settled()],
        history: [...this.#store.history()],
        leases: [...this.#leases],
        clients: [...this.#requests.records()],
      },
    );
  }

  /** Replaces the state with a snapshot. Throws RAFT_STORAGE_DAMAGED, leaving the state unchanged. */
  restore(snapshot: Uint8Array): void {
    const { settled, history, leases, clients, revision, compactedRevision, ...header } = readSnapshot(snapshot);
    this.#store = MvccStore.restore({ revision, compactedRevision, settled, history });
    this.#leases = new LeaseTable(this.#limits.leasesMax);
    for (const lease of leases) this.#leases.restore(lease);
    for (const { key, leaseId } of this.#store.range({ prefix: '' }).keyValues) {
      if (leaseId) this.#leases.attach(leaseId, key);
    }
    this.#requests = new AppliedRequests(this.#limits);
    this.#requests.restore(clients);
    this.#index = header.index;
    this.#outcomeHash = header.outcomeHash;
  }

  /** SHA-256 of the whole state, hexadecimal: as costly as a snapshot. */
  digest(): string {
    const hash = createHash('sha256');
    for (const piece of this.snapshotPieces()) hash.update(piece);
    return hash.digest('hex');
  }

  #apply(entry: Uint8Array, index: number): ApplyResult {
    if (entry.length === 0) return { result: { type: 'noop', revision: this.revision }, repeated: false };
    const request = decodeRequest(entry);
    if (request === undefined) {
      const result = failed(new LatticeError('COORDINATION_REJECTED', 'The command is malformed.'));
      return { result, repeated: false };
    }
    const { id, command } = request;
    const before = this.#requests.find(id);
    if (before) return { id, result: before, repeated: true };
    const result = this.#attempt(command);
    const batch = this.#store.commit();
    if (batch) this.#leases.follow(batch.events);
    this.#requests.add(id, index, result);
    return batch ? { id, result, repeated: false, batch } : { id, result, repeated: false };
  }

  #attempt(command: Command): CommandResult {
    try {
      return this.#execute(command);
    } catch (error) {
      if (error instanceof LatticeError) return failed(error);
      throw error;
    }
  }

  #execute(command: Command): CommandResult {
    switch (command.type) {
      case 'put': {
        const { key, value, leaseId = '' } = command;
        return this.#transact({ compare: [], success: [{ op: 'put', key, value, leaseId }], failure: [] });
      }
      case 'delete':
        return this.#transact({ compare: [], success: [{ op: 'delete', range: command.range }], failure: [] });
      case 'transaction':
        return this.#transact(command);
      case 'lease-grant':
        return {
          type: 'lease-grant',
          lease: this.#leases.grant(command.leaseId, command.ttlMs),
          revision: this.revision,
        };
      case 'lease-renew':
        return { type: 'lease-renew', lease: this.#leases.renew(command.leaseId), revision: this.revision };
      case 'lease-revoke': {
        const { leaseId, ifRenewals } = command;
        if (ifRenewals !== undefined && this.#leases.get(leaseId)?.renewals !== ifRenewals) {
          return { type: 'noop', revision: this.revision };
        }
        for (const key of this.#leases.revoke(leaseId)) this.#store.delete({ key });
        return { type: 'lease-revoke', leaseId, revision: this.#revisionAfter() };
      }
      case 'compact':
        this.#store.compact(command.revision);
        return { type: 'compact', revision: this.revision };
      case 'noop':
        return { type: 'noop', revision: this.revision };
    }
  }

  #transact(transaction: Transaction): CommandResult {
    const { succeeded, results } = applyTransaction(transaction, this.#store, this.#leases, this.#limits);
    return { type: 'transaction', succeeded, revision: this.#revisionAfter(), results };
  }

  /** The store's revision after the current command commits. */
  #revisionAfter(): number {
    return this.revision + Number(this.#store.changed);
  }
}

function failed({ code, message }: LatticeError): CommandResult {
  return { type: 'error', code, message };
}

function outcomeText(index: number, { result, repeated, batch }: ApplyResult): string {
  const succeeded = result.type === 'transaction' && result.succeeded;
  let text = `${index} ${result.type === 'error' ? result.code : result.type} ${succeeded} ${repeated}`;
  for (const event of batch?.events ?? []) {
    if (event.type === 'delete') {
      text += `\n${event.revision} ${event.key}`;
    } else {
      const { key, value, createRevision, modRevision, version, leaseId } = event.keyValue;
      text += `\n${modRevision} ${createRevision} ${version} ${leaseId} ${key}\n${value}`;
    }
  }
  return text;
}
