import { hash } from 'node:crypto';
import type { z } from 'zod';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { Act, AuditAuthor } from '../cluster/audit-log/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';

/** A record's reference to a site, device, metric, location or contact. `device` may be a pattern, and `site` is a connected site. */
export type Ref = { [Kind in 'site' | 'device' | 'metric' | 'location' | 'contact']?: string | undefined } & {
  /**
   * `exclude`: device patterns excluded from `device`. `anyOf`: a quantity, such as temperature, that stands for any metric measuring it.
   * `part`: in a record that holds a list, a label for the item that has this reference.
   */
  exclude?: string[] | undefined;
  /** Selector terms that the device must match too. */
  where?: readonly string[] | undefined;
  anyOf?: string | undefined;
  part?: string | undefined;
};

export interface NameChange {
  kind: 'device' | 'location';
  from: string;
  to: string;
  by: string;
  site?: string;
  /** Set if the name `to` is already in use, so that `from` is merged into it, as when one sensor replaces another. */
  isMerge?: boolean;
  /** In a merge of devices, the old sensor's name: `from` or `to`. */
  replaced?: string | undefined;
  /** Set in the first step of a location's rename: a list of locations gains `to` and keeps `from`, so it matches while devices move. */
  keepsFrom?: boolean;
}

export type RestoreCause = 'restore' | 'separate' | 'rollback';

export interface CollectionDeps {
  group: Pick<Coordinator, 'get' | 'range' | 'transaction' | 'saveCommitIndex'>;
  clock: Clock;
  author: AuditAuthor;
  keys?: SiteKeyRing;
  /** Awaited after each commit, so that a cache can catch up. */
  onCommit?(revision: number): unknown;
}

/** One kind of record that users define. It is static, so that the command line can use it without a gateway. */
export interface Declaration<T = unknown> {
  /** What a user calls one record, such as `alert rule`. */
  name: string;
  /** A record's KV key is this prefix plus its id. A prefix without a final slash is the key of a single record, whose id is ''. */
  prefix: string;
  /** A key that every change writes. A transaction that has read all records is retried if this key has changed meanwhile. */
  head?: string;
  /** A record that fails this schema counts as damaged. A change drops the fields that the schema omits. */
  schema: z.ZodType<T>;
  /** The part of a record that users declare, from which its revision follows. Default: all of it. */
  configurationOf?(record: T): object;
  /** Converts a record to its KV value; `decode` does the reverse. Default: JSON. */
  encode?(record: T, keys?: SiteKeyRing): string;
  decode?(value: string, keys?: SiteKeyRing): unknown;
  /**
   * The record's references to devices, locations and so on. Unless `moved` is given, a rename updates the record by assigning to the
   * returned objects, so they must be parts of the record rather than copies.
   */
  refs?(record: T, id: string): Ref[];
  /** Applies a rename to a record that has names inside a text or list. It is called for every record, and must be idempotent. */
  moved?(record: T, change: NameChange, all: T[]): T;
  /** The name of the audit event that is logged when a rename changes these records. */
  moveAct?: string;
  /** Extra details for the `moveAct` audit event. If this is given, each changed record gets its own event. */
  moveDetails?(after: T | undefined, id: string, change?: NameChange): Act['details'];
  /** Set if each record's id is a device's name, or begins with a device's name and a slash. */
  isKeyedByDevice?: boolean;
  /** With `isKeyedByDevice`: the target device's record after a merge. Default: its own record if it has one, or else the moved one. */
  merged?(moved: T, own: T | undefined): T | undefined;
  /**
   * With `isKeyedByDevice`: these hooks return what to keep of a device's record, or undefined to delete it. `removed` runs when the device
   * is removed, and `reused` when another device is renamed to its name. Without the hook, the record stays unchanged.
   */
  removed?(record: T): T | undefined;
  reused?(record: T): T | undefined;
  /** Set if the records grant permissions. A rename then updates them only if the caller of `Collections.move` selects them explicitly. */
  grantsAccess?: boolean;
  /** What to keep of a record after a restore or rollback, when it may be outdated. Undefined drops it. */
  restored?(record: T, cause: RestoreCause): T | undefined;
  /** If set, each gateway keeps the records on its own disk, so that serializable reads work while etcd or ZooKeeper is unreachable. */
  isSaved?: boolean;
  /** If set, an update is written and audited even if it leaves the record unchanged. */
  auditsUnchanged?: boolean;
  /**
   * A sample record for test/gateway/collections/contract.long.test.ts, needed if none can be generated from the schema. The test stores it
   * under the id `example`, or under the device's name.
   */
  example?(names: Record<'device' | 'metric' | 'location' | 'contact', string>): T;
}

/** Undefined if the value is missing or damaged. */
export function recordIn<T>({ schema, decode }: Declaration<T>, value = '', keys?: SiteKeyRing): T | undefined {
  try {
    return schema.parse(decode ? decode(value, keys) : JSON.parse(value));
  } catch {
    return undefined;
  }
}

const inKeyOrder = (_key: string, value: unknown): unknown =>
  value?.constructor === Object
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/** A digest of a record's configuration, so that every gateway derives the same one, and a change of state keeps it. */
export function revisionOf<T>(record: T | undefined, declaration?: Pick<Declaration<T>, 'configurationOf'>): string {
  const configuration = record && (declaration?.configurationOf?.(record) ?? record);
  return hash('sha256', JSON.stringify(configuration ?? null, inKeyOrder)).slice(0, 16);
}

/** For a record that has no state. */
export const withRevision = <T extends object>(record: T) => ({ ...record, revision: revisionOf(record) });

/** Throws RECORD_CHANGED if a write names a `revision` other than the record's `present` one. */
export function assertRevision(revision: string | undefined, present: string): void {
  if (revision === undefined || revision === present) return;
  const detail =
    'Someone else has changed or removed this meanwhile, so nothing was saved. Open it again to see the change.';
  throw new LatticeError('RECORD_CHANGED', detail);
}

export const storedValue = <T>({ encode }: Declaration<T>, record: T, keys?: SiteKeyRing): string =>
  encode ? encode(record, keys) : JSON.stringify(record);
