import { LatticeError } from '../../../../core/base/errors/index.ts';
import type {
  Compare,
  CompareOp,
  KeyRange,
  Operation,
  OperationResult,
  Transaction,
} from '../../../../core/protocol/kv-store.ts';
import { changeBytes } from './key-history.ts';
import { compareKeys, rangeIncludes } from './keys.ts';
import type { LeaseTable } from './leases.ts';
import type { StateLimits } from './limits.ts';
import type { MvccStore } from './store.ts';

/**
 * Applies a transaction; the caller commits the store. All validation precedes the first change, so nothing has changed if it
 * throws COORDINATION_REJECTED or LEASE_NOT_FOUND.
 */
export function applyTransaction(
  transaction: Transaction,
  store: MvccStore,
  leases: LeaseTable,
  limits: StateLimits,
): { succeeded: boolean; results: OperationResult[] } {
  checkShape(transaction, limits);
  const succeeded = transaction.compare.every((compare) => holds(compare, store));
  const operations = succeeded ? transaction.success : transaction.failure;
  checkRoom(operations, store, limits);
  for (const operation of operations) {
    if (operation.op === 'put' && operation.leaseId) leases.require(operation.leaseId);
  }
  return { succeeded, results: operations.map((operation) => carryOut(operation, store)) };
}

function carryOut(operation: Operation, store: MvccStore): OperationResult {
  switch (operation.op) {
    case 'put': {
      const previous = store.put(operation.key, operation.value, operation.leaseId ?? '');
      return previous ? { op: 'put', previous } : { op: 'put' };
    }
    case 'delete':
      return { op: 'delete', deleted: store.delete(operation.range) };
    case 'get':
      return { op: 'get', ...store.range(operation.range, operation.limit ? { limit: operation.limit } : {}) };
  }
}

/** As in etcd, a missing key has version and revisions 0 and no lease, and fails every value comparison. */
function holds(compare: Compare, store: MvccStore): boolean {
  const keyValue = store.get(compare.key);
  switch (compare.target) {
    case 'version':
    case 'createRevision':
    case 'modRevision':
      return ordered((keyValue?.[compare.target] ?? 0) - compare.value, compare.op);
    case 'value':
      return keyValue !== undefined && ordered(compareKeys(keyValue.value, compare.value), compare.op);
    case 'leaseId':
      return ((keyValue?.leaseId ?? '') === compare.value) === (compare.op === '=');
  }
}

function ordered(difference: number, op: CompareOp): boolean {
  switch (op) {
    case '=':
      return difference === 0;
    case '!=':
      return difference !== 0;
    case '<':
      return difference < 0;
    case '>':
      return difference > 0;
  }
}

/** Stateless validation of both branches. Like etcd, it rejects an invalid branch even if that branch would not run. */
function checkShape({ compare, success, failure }: Transaction, limits: StateLimits): void {
  const { operationsMax } = limits;
  if (Math.max(compare.length, success.length, failure.length) > operationsMax) {
    throw rejected(`A transaction has more than ${operationsMax} comparisons or operations in a branch.`);
  }
  for (const { key } of compare) checkKey(key, limits);
  checkBranch(success, limits);
  checkBranch(failure, limits);
}

function checkBranch(operations: readonly Operation[], limits: StateLimits): void {
  for (const operation of operations) {
    if (operation.op === 'put') {
      checkKey(operation.key, limits);
      checkText(operation.value, limits.valueBytesMax, 'value');
    } else {
      checkRange(operation.range, limits);
    }
  }
  if (operations.length > 1) checkKeysChangedOnce(operations);
}

function checkKeysChangedOnce(operations: readonly Operation[]): void {
  const put = new Set<string>();
  const deleted: KeyRange[] = [];
  for (const operation of operations) {
    if (operation.op === 'put') {
      if (put.has(operation.key)) throw rejected(`A transaction puts the key ${shown(operation.key)} twice.`);
      put.add(operation.key);
    } else if (operation.op === 'delete') {
      deleted.push(operation.range);
    }
  }
  for (const range of deleted) {
    for (const key of put) {
      if (rangeIncludes(range, key)) throw rejected(`A transaction puts and deletes the key ${shown(key)}.`);
    }
  }
}

function checkRoom(operations: readonly Operation[], store: MvccStore, limits: StateLimits): void {
  let { keys, bytes } = store;
  const mayBeFull = keys + operations.length > limits.keysMax;
  for (const operation of operations) {
    if (operation.op !== 'put') continue;
    bytes += changeBytes(operation.key, operation.value);
    if (mayBeFull && store.get(operation.key) === undefined) keys++;
    if (keys > limits.keysMax) throw rejected(`The KV store is full: it has ${limits.keysMax} keys.`);
    if (bytes > limits.storeBytesMax) {
      throw rejected(`The KV store is full: ${limits.storeBytesMax} bytes. Delete keys and compact the history.`);
    }
  }
}

/** Throws COORDINATION_REJECTED for an invalid or oversized key or bound, or text that UTF-8 cannot encode. */
export function checkRange(range: KeyRange, limits: StateLimits): void {
  if ('key' in range) {
    checkKey(range.key, limits);
  } else if ('prefix' in range) {
    checkText(range.prefix, limits.keyBytesMax, 'prefix');
  } else {
    checkText(range.from, limits.keyBytesMax, 'range');
    checkText(range.to, limits.keyBytesMax, 'range');
  }
}

function checkKey(key: string, limits: StateLimits): void {
  if (key === '') throw rejected('A key must not be empty.');
  checkText(key, limits.keyBytesMax, 'key');
}

function checkText(text: string, bytesMax: number, what: string): void {
  if (!text.isWellFormed()) throw rejected(`A ${what} contains an unpaired surrogate.`);
  if (Buffer.byteLength(text) > bytesMax) throw rejected(`A ${what} is longer than ${bytesMax} bytes.`);
}

function shown(key: string): string {
  return JSON.stringify(key.slice(0, 64));
}

function rejected(detail: string): LatticeError {
  return new LatticeError('COORDINATION_REJECTED', detail);
}
