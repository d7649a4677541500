import type { Etcd3, ILeaseKeepAliveRequest, ILeaseKeepAliveResponse, IRequestStream } from 'etcd3';
import { LatticeError, messageOf } from '../../../../../core/base/errors/index.ts';
import type {
  CallOptions,
  Coordinator,
  CoordinatorStatus,
  ReadOptions,
} from '../../../../../core/coordination/types.ts';
import type {
  KeyRange,
  KeyValue,
  Lease,
  Transaction,
  TransactionResult,
  WatchBatch,
} from '../../../../../core/protocol/kv-store.ts';
import { Caller, type CallerDeps, closedError } from './caller.ts';
import { encodeText, fromEtcdLease, type KeySpace, toEtcdLease } from './key-space.ts';
import { decodeResult, encodeCompare, encodeOperation } from './transaction.ts';
import { watchEtcd } from './watch.ts';

const MS_PER_S = 1_000;

export class EtcdCoordinator implements Coordinator {
  readonly #client: Etcd3;
  readonly #keys: KeySpace;
  readonly #deps: CallerDeps;
  readonly #caller: Caller;
  /** The optional details that this user may not read. */
  readonly #denied = new Set<string>();

  constructor(client: Etcd3, keys: KeySpace, deps: CallerDeps) {
    this.#client = client;
    this.#keys = keys;
    this.#deps = deps;
    this.#caller = new Caller(deps);
  }

  async get(key: string, options: ReadOptions = {}): Promise<KeyValue | undefined> {
    return (await this.range({ key }, options)).keyValues[0];
  }

  async range(range: KeyRange, options: ReadOptions = {}) {
    const request = {
      ...this.#keys.range(range),
      limit: options.limit ?? 0,
      revision: options.revision ?? 0,
      // etcd has no lease reads. They become linearizable reads, which are as safe and one round trip slower.
      serializable: options.consistency === 'serializable',
    };
    const answer = await this.#caller.read('range', options, (deadline) =>
      this.#client.kv.range(request, { deadline }),
    );
    return {
      keyValues: answer.kvs.map((kv) => this.#keys.keyValue(kv)),
      revision: Number(answer.header.revision),
      hasMore: answer.more,
    };
  }

  async put(
    key: string,
    value: string,
    options: CallOptions & { leaseId?: string } = {},
  ): Promise<{ revision: number }> {
    const request = {
      key: this.#keys.key(key),
      value: encodeText(value),
      ...(options.leaseId ? { lease: toEtcdLease(options.leaseId) } : {}),
    };
    const answer = await this.#caller.write('put', options, (deadline) => this.#client.kv.put(request, { deadline }));
    return { revision: Number(answer.header.revision) };
  }

  async delete(range: KeyRange, options: CallOptions = {}): Promise<{ revision: number; deleted: number }> {
    const request = this.#keys.range(range);
    const answer = await this.#caller.write('delete', options, (deadline) =>
      this.#client.kv.deleteRange(request, { deadline }),
    );
    return { revision: Number(answer.header.revision), deleted: Number(answer.deleted) };
  }

  async transaction(transaction: Transaction, options: CallOptions = {}): Promise<TransactionResult> {
    const request = {
      compare: transaction.compare.map((compare) => encodeCompare(compare, this.#keys)),
      success: transaction.success.map((operation) => encodeOperation(operation, this.#keys)),
      failure: transaction.failure.map((operation) => encodeOperation(operation, this.#keys)),
    };
    const answer = await this.#caller.write('transaction', options, (deadline) =>
      this.#client.kv.txn(request, { deadline }),
    );
    const operations = answer.succeeded ? transaction.success : transaction.failure;
    return {
      succeeded: answer.succeeded,
      revision: Number(answer.header.revision),
      results: answer.responses.map((response, index) => decodeResult(operations[index]!, response, this.#keys)),
    };
  }

  async grantLease(ttlMs: number, options: CallOptions = {}): Promise<Lease> {
    if (!(ttlMs >= MS_PER_S)) {
      throw new LatticeError('COORDINATION_REJECTED', `The lease TTL must be at least ${MS_PER_S} ms, not ${ttlMs}.`);
    }
    // Round up: etcd's TTLs are whole seconds.
    const request = { TTL: Math.ceil(ttlMs / MS_PER_S) };
    const answer = await this.#caller.write('grantLease', options, (deadline) =>
      this.#client.leaseClient.leaseGrant(request, { deadline }),
    );
    return { id: fromEtcdLease(answer.ID), ttlMs: Number(answer.TTL) * MS_PER_S };
  }

  /** Renews a lease. Renewal is idempotent, so it is retried like a read. */
  async keepAlive(leaseId: string, options: CallOptions = {}): Promise<Lease> {
    const ID = toEtcdLease(leaseId);
    const answer = await this.#caller.read('keepAlive', options, (deadline) => this.#keepAliveOnce(ID, deadline));
    // etcd reports an expired or revoked lease with a TTL of 0.
    if (Number(answer.TTL) <= 0) throw new LatticeError('LEASE_NOT_FOUND', `Lease ${leaseId} expired or was revoked.`);
    return { id: leaseId, ttlMs: Number(answer.TTL) * MS_PER_S };
  }

  async revokeLease(leaseId: string, options: CallOptions = {}): Promise<void> {
    const request = { ID: toEtcdLease(leaseId) };
    await this.#caller.write('revokeLease', options, (deadline) =>
      this.#client.leaseClient.leaseRevoke(request, { deadline }),
    );
  }

  async *watch(
    range: KeyRange,
    options: { fromRevision?: number; signal: AbortSignal },
  ): AsyncGenerator<WatchBatch, void, void> {
    if (this.#caller.closed.aborted) throw closedError('watch');
    const signal = AbortSignal.any([options.signal, this.#caller.closed]);
    yield* watchEtcd(this.#client, this.#keys, { ...options, range, signal }, this.#deps);
    if (!options.signal.aborted) throw closedError('watch');
  }

  async compact(revision: number, options: CallOptions = {}): Promise<void> {
    await this.#caller.write('compact', options, (deadline) => this.#client.kv.compact({ revision }, { deadline }));
  }

  /** The term and revision come from a read within the prefix. The members and their leader are omitted if etcd withholds them. */
  async status(options: CallOptions = {}): Promise<CoordinatorStatus> {
    const { kv, maintenance, cluster } = this.#client;
    const request = { key: this.#keys.key(' '), count_only: true };
    const [{ header }, status, list] = await Promise.all([
      this.#caller.read('status', options, (deadline) => kv.range(request, { deadline })),
      this.#detail('leader', options, (deadline) => maintenance.status({ deadline })),
      this.#detail('members', options, (deadline) => cluster.memberList({}, { deadline })),
    ]);
    const members = list?.members ?? [];
    const leader = members.find((member) => member.ID === status?.leader);
    return {
      driver: 'etcd',
      ...(leader === undefined ? {} : { leader: leader.name }),
      term: Number(header.raft_term),
      revision: Number(header.revision),
      members: members.map(({ name, isLearner }) => ({ name, role: isLearner ? 'learner' : 'voter' })),
    };
  }

  async close(): Promise<void> {
    this.#caller.close();
    this.#client.close();
  }

  /**
   * Reads an optional part of the status (the leader or the member list), and resolves with undefined on any error. Some etcd releases
   * allow only the root role to read these (see docs/coordination.md), so a denied call is never repeated.
   */
  async #detail<T>(what: string, options: CallOptions, call: (deadline: number) => Promise<T>): Promise<T | undefined> {
    if (this.#denied.has(what)) return undefined;
    return this.#caller.read(what, options, call).catch((error: unknown) => {
      if (messageOf(error).includes('permission denied')) this.#denied.add(what);
      return undefined;
    });
  }

  /** Uses a new stream per renewal. Renewals are rare, and this avoids having to distinguish a broken stream from a slow one. */
  async #keepAliveOnce(ID: string, deadline: number): Promise<ILeaseKeepAliveResponse> {
    const stream = (await this.#client.leaseClient.leaseKeepAlive({ deadline })) as unknown as KeepAliveStream;
    try {
      stream.write({ ID });
      for await (const answer of stream) return answer;
      throw new Error('etcd ended the stream without a response');
    } finally {
      stream.cancel();
    }
  }
}

type KeepAliveStream = IRequestStream<ILeaseKeepAliveRequest> & AsyncIterable<ILeaseKeepAliveResponse>;
