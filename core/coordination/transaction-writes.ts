import type { KeyRange, Operation, Transaction, TransactionResult } from '../protocol/kv-store.ts';
import type { CallOptions } from './types.ts';

/** `put` and `delete` for the drivers whose only write is a transaction. */
export abstract class TransactionWrites {
  abstract transaction(transaction: Transaction, options?: CallOptions): Promise<TransactionResult>;

  async put(
    key: string,
    value: string,
    { leaseId, ...options }: CallOptions & { leaseId?: string } = {},
  ): Promise<{ revision: number }> {
    const put: Operation = { op: 'put', key, value, ...(leaseId === undefined ? {} : { leaseId }) };
    const { revision } = await this.transaction({ compare: [], success: [put], failure: [] }, options);
    return { revision };
  }

  async delete(range: KeyRange, options?: CallOptions): Promise<{ revision: number; deleted: number }> {
    const operation: Operation = { op: 'delete', range };
    const { revision, results } = await this.transaction({ compare: [], success: [operation], failure: [] }, options);
    const [result] = results;
    return { revision, deleted: result?.op === 'delete' ? result.deleted.length : 0 };
  }
}
