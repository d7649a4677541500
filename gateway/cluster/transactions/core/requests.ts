import type {
  Compare,
  KeyValue,
  Operation,
  Transaction,
  TransactionResult,
} from '../../../../core/protocol/kv-store.ts';
import { decisionKey, doneKey, lockKey, preparedKey } from './keys.ts';
import {
  type Ballot,
  type Outcome,
  type OutcomeRecord,
  outcomeRecordSchema,
  type Prepared,
  preparedSchema,
} from './records.ts';

/*
 * A conditional KV transaction that one site runs as part of a cross-site change. Each is idempotent, so it may be retried after
 * a timeout or arrive late.
 */

export interface Ask {
  site: string;
  purpose: 'prepare' | 'decide' | 'promise' | 'accept' | 'read' | 'settle' | 'close';
  transaction: Transaction;
  /** Backoff step: 0 is sent immediately, and higher ones wait longer so that competing proposers spread out. */
  attempt: number;
  /** Set on requests to a Paxos acceptor. */
  ballot?: Ballot;
}

export const isAbsent = (key: string): Compare => ({ key, target: 'version', op: '=', value: 0 });
const isPresent = (key: string): Compare => ({ key, target: 'version', op: '>', value: 0 });
export const getOf = (key: string): Operation => ({ op: 'get', range: { key } });
const deleteOf = (key: string): Operation => ({ op: 'delete', range: { key } });

/** The key found by the get at this index of the executed branch. */
export function foundAt(result: TransactionResult, index: number): KeyValue | undefined {
  const got = result.results[index];
  return got?.op === 'get' ? got.keyValues[0] : undefined;
}

/** Votes yes, by writing the prepared record and the locks, if the comparisons hold and no key is locked. */
export function prepareAsk(id: string, site: string, prepared: Prepared, compare: Compare[]): Ask {
  const locks = prepared.lockedKeys.map(lockKey);
  return {
    site,
    purpose: 'prepare',
    attempt: 0,
    transaction: {
      compare: [...compare, ...locks.map(isAbsent), isAbsent(preparedKey(id)), isAbsent(doneKey(id))],
      success: [
        { op: 'put', key: preparedKey(id), value: JSON.stringify(prepared) },
        ...locks.map((key): Operation => ({ op: 'put', key, value: id })),
      ],
      failure: [getOf(preparedKey(id)), getOf(doneKey(id)), ...locks.map(getOf)],
    },
  };
}

/** The reason for a no vote; undefined for a yes. */
export function refusalOf(prepared: Prepared, result: TransactionResult): string | undefined {
  if (result.succeeded || foundAt(result, 0) !== undefined) return undefined;
  if (foundAt(result, 1) !== undefined) return 'the transaction is already resolved at that site';
  const locked = prepared.lockedKeys.findIndex((_, index) => foundAt(result, index + 2) !== undefined);
  if (locked === -1) return 'a comparison failed';
  return `${prepared.lockedKeys[locked]} is locked by transaction ${foundAt(result, locked + 2)?.value}`;
}

/**
 * Writes the decision unless one exists. A commit also requires the coordinator's site to still be prepared, so that a delayed
 * coordinator cannot commit after an abort was applied and its record deleted.
 */
export function decideAsk(id: string, coordinator: string, record: OutcomeRecord): Ask {
  const guard = record.outcome === 'commit' ? [isPresent(preparedKey(id))] : [];
  return {
    site: coordinator,
    purpose: 'decide',
    attempt: 0,
    transaction: {
      compare: [isAbsent(decisionKey(id)), ...guard],
      success: [{ op: 'put', key: decisionKey(id), value: JSON.stringify(record) }],
      failure: [getOf(decisionKey(id))],
    },
  };
}

export function decidedBy(result: TransactionResult, proposed: Outcome): Outcome {
  if (result.succeeded) return proposed;
  return outcomeIn(foundAt(result, 0)) ?? 'abort';
}

export function readAsk(id: string, site: string): Ask {
  const transaction = { compare: [], success: [getOf(preparedKey(id))], failure: [] };
  return { site, purpose: 'read', attempt: 0, transaction };
}

export function preparedIn(result: TransactionResult): Prepared | undefined {
  const found = foundAt(result, 0);
  return found === undefined ? undefined : preparedSchema.parse(JSON.parse(found.value));
}

/** Builds the request that applies the decision and releases the locks at a prepared site. At any other site it acts like closeAsk. */
export function settleAsk(id: string, site: string, prepared: Prepared, record: OutcomeRecord): Ask {
  const operations = record.outcome === 'commit' ? prepared.operations : [];
  return {
    site,
    purpose: 'settle',
    attempt: 0,
    transaction: {
      compare: [isPresent(preparedKey(id))],
      success: [
        ...operations.map((one): Operation => (one.op === 'put' ? one : deleteOf(one.key))),
        ...prepared.lockedKeys.map((key) => deleteOf(lockKey(key))),
        deleteOf(preparedKey(id)),
        donePut(id, record),
      ],
      failure: notPreparedBranch(id, record),
    },
  };
}

/** Builds the request that ends the transaction at an unprepared site. An abort is still recorded, to block a prepare in flight. */
export function closeAsk(id: string, site: string, record: OutcomeRecord): Ask {
  return {
    site,
    purpose: 'close',
    attempt: 0,
    transaction: {
      compare: [isAbsent(preparedKey(id))],
      success: notPreparedBranch(id, record),
      failure: [getOf(preparedKey(id))],
    },
  };
}

function notPreparedBranch(id: string, record: OutcomeRecord): Operation[] {
  return [getOf(doneKey(id)), ...(record.outcome === 'abort' ? [donePut(id, record)] : [])];
}

function donePut(id: string, record: OutcomeRecord): Operation {
  return { op: 'put', key: doneKey(id), value: JSON.stringify(record) };
}

/** Parses the outcome from a site's record of a finished transaction; undefined if the record was never written or has been deleted. */
export function outcomeIn(found: KeyValue | undefined): Outcome | undefined {
  return found === undefined ? undefined : outcomeRecordSchema.parse(JSON.parse(found.value)).outcome;
}
