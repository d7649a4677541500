import { z } from 'zod';
import { canonicalJson } from '../../../core/auth/audit/canonical-json.ts';
import {
  type Act,
  ADD_AUTHOR,
  type AuditEntry,
  actSchema,
  entrySchema,
  GENESIS,
  REVOKE_AUTHOR,
  signEntry,
} from '../../../core/auth/audit/entry.ts';
import type { SigningKey } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { Compare, KeyValue, Operation, OperationResult } from '../../../core/protocol/kv-store.ts';
import type { ChangeOperation } from '../transactions/index.ts';
import { authorKey, entryKey, HEAD_KEY, revokedKey } from './keys.ts';

/*
 * The hash chain in the KV store: one key per entry, and a head that points to the newest. An entry and the head are written
 * together, conditional on the previous head and on the author being enrolled.
 */

export interface AuditAuthor {
  name: string;
  key: SigningKey;
  /** Enrols this author. An append calls it if the log does not know the author yet, as just after a site's first start. */
  enrol?: (() => Promise<void>) | undefined;
}

const headSchema = z.object({ sequence: z.number().int().positive(), hash: z.string() });

const DETAILS_BYTES_MAX = 64 * 1024;

/** Validates an audit event. Throws COORDINATION_REJECTED if it is malformed, too large, or reserved for managing authors. */
export function checkedAct(act: Act): Act {
  const parsed = actSchema.safeParse(act);
  if (!parsed.success)
    throw new LatticeError('COORDINATION_REJECTED', 'An audit event requires a one-word name and JSON details.');
  const { act: word, details } = parsed.data;
  const bytes = Buffer.byteLength(canonicalJson(details));
  if (bytes > DETAILS_BYTES_MAX) {
    throw new LatticeError(
      'COORDINATION_REJECTED',
      `The details are ${bytes} bytes long; the limit is ${DETAILS_BYTES_MAX}.`,
    );
  }
  if (word === GENESIS || word === ADD_AUTHOR || word === REVOKE_AUTHOR) {
    throw new LatticeError('COORDINATION_REJECTED', `The audit event ${word} is reserved.`);
  }
  return parsed.data;
}

/**
 * Builds the entry that follows the head. Throws COORDINATION_REJECTED if the log is uninitialised, LEDGER_INVALID if the head is
 * corrupt.
 */
export function nextEntry(head: KeyValue | undefined, act: Act, author: AuditAuthor, clock: Clock): AuditEntry {
  if (head === undefined) {
    throw new LatticeError('COORDINATION_REJECTED', 'The audit log of this site is not initialized.');
  }
  const { sequence, hash } = parsedAs(headSchema, head);
  return signEntry(
    { sequence: sequence + 1, atMs: Math.round(clock.wallMs()), author: author.name, ...act, previousHash: hash },
    author.key,
  );
}

export function headComparison(head: KeyValue | undefined): Compare {
  return { key: HEAD_KEY, target: 'modRevision', op: '=', value: head?.modRevision ?? 0 };
}

export function authorComparison({ name, key }: AuditAuthor): Compare {
  return { key: authorKey(name), target: 'value', op: '=', value: key.publicKey };
}

export function notRevoked(publicKey: string): Compare {
  return { key: revokedKey(publicKey), target: 'version', op: '=', value: 0 };
}

export function revocation(author: string, publicKey: string): Operation[] {
  return [
    { op: 'delete', range: { key: authorKey(author) } },
    { op: 'put', key: revokedKey(publicKey), value: author },
  ];
}

export function chainPuts(entry: AuditEntry): Extract<ChangeOperation, { op: 'put' }>[] {
  const { sequence, hash } = entry;
  return [
    { op: 'put', key: entryKey(sequence), value: canonicalJson(entry) },
    { op: 'put', key: HEAD_KEY, value: JSON.stringify({ sequence, hash }) },
  ];
}

export function entryIn(found: KeyValue | undefined): AuditEntry | undefined {
  return found && parsedAs(entrySchema, found);
}

export function foundAt(results: OperationResult[], index: number): KeyValue | undefined {
  const got = results[index];
  return got?.op === 'get' ? got.keyValues[0] : undefined;
}

function parsedAs<T>(schema: z.ZodType<T>, { key, value }: KeyValue): T {
  try {
    return schema.parse(JSON.parse(value));
  } catch (cause) {
    throw new LatticeError('LEDGER_INVALID', `${key} does not contain a valid audit log record.`, { cause });
  }
}
