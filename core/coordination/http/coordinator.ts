import { LatticeError } from '../../base/errors/index.ts';
import type { Input } from '../../clients/gateway-client/index.ts';
import { COORDINATION } from '../../operations/coordination.ts';
import { SITE } from '../../operations/site.ts';
import type { KeyRange, KeyValue, Lease, Transaction, TransactionResult, WatchBatch } from '../../protocol/kv-store.ts';
import { TransactionWrites } from '../transaction-writes.ts';
import type { CallOptions, Coordinator, CoordinatorStatus, ReadOptions } from '../types.ts';
import { closedError, type GatewaysCaller } from './caller.ts';
import { watchHttp } from './watch.ts';

export class HttpCoordinator extends TransactionWrites implements Coordinator {
  readonly #caller: GatewaysCaller;

  constructor(caller: GatewaysCaller) {
    super();
    this.#caller = caller;
  }

  async get(key: string, options?: ReadOptions): Promise<KeyValue | undefined> {
    const { keyValues } = await this.range({ key }, options);
    return keyValues[0];
  }

  async range(range: KeyRange, { consistency, revision, limit, ...options }: ReadOptions = {}) {
    checkText(...Object.values(range));
    const query = { ...range, consistency, revision, limit } as Input<typeof SITE.range, 'query'>;
    return this.#caller.call(SITE.range, { query }, options);
  }

  async transaction(transaction: Transaction, options?: CallOptions): Promise<TransactionResult> {
    return this.#caller.call(COORDINATION.transaction, { body: transaction }, options);
  }

  async grantLease(ttlMs: number, options?: CallOptions): Promise<Lease> {
    return this.#caller.call(COORDINATION.grant, { body: { ttlMs } }, options);
  }

  async keepAlive(leaseId: string, options?: CallOptions): Promise<Lease> {
    return this.#caller.call(COORDINATION.keepAlive, { params: { id: leaseId } }, options);
  }

  async revokeLease(leaseId: string, options?: CallOptions): Promise<void> {
    await this.#caller.call(COORDINATION.revoke, { params: { id: leaseId } }, options);
  }

  async *watch(
    range: KeyRange,
    options: { fromRevision?: number; signal: AbortSignal },
  ): AsyncGenerator<WatchBatch, void, void> {
    const { closed } = this.#caller;
    if (closed.aborted) throw closedError('watch');
    checkText(...Object.values(range));
    yield* watchHttp(this.#caller, range, { ...options, signal: AbortSignal.any([options.signal, closed]) });
    if (!options.signal.aborted) throw closedError('watch');
  }

  async compact(revision: number, options?: CallOptions): Promise<void> {
    await this.#caller.call(COORDINATION.compact, { body: { revision } }, options);
  }

  async status(): Promise<CoordinatorStatus> {
    const { driver, leader, term, revision, compactedRevision, members } = await this.#caller.call(SITE.consensus, {});
    return {
      driver,
      ...(leader === undefined ? {} : { leader }),
      term,
      revision,
      ...(compactedRevision === undefined ? {} : { compactedRevision }),
      members: members.map(({ name, role }) => ({ name, role })),
    };
  }

  async close(): Promise<void> {
    this.#caller.close();
  }
}

/** Rejects unpaired surrogates, which URL encoding would replace with another character. */
function checkText(...texts: string[]): void {
  if (texts.every((text) => text.isWellFormed())) return;
  throw new LatticeError('COORDINATION_REJECTED', 'A key contains an unpaired surrogate.');
}
