import type { z } from 'zod';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import type { Clock } from '../../core/time/index.ts';
import type { Act, AuditAuthor } from '../cluster/audit-log/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';

/** What a record names. `device` may be a pattern, and `site` is a connected site. */
export type Ref = { [Kind in 'site' | 'device' | 'metric' | 'location' | 'contact']?: string | undefined } & {
  /** Patterns that `device` omits, a quantity that stands for its metrics, and the name of one item of a list. */
  exclude?: string[] | undefined;
  anyOf?: string | undefined;
  part?: string | undefined;
};

export interface NameChange {
  kind: 'device' | 'location';
  from: string;
  to: string;
  by: string;
  site?: string;
  /** `to` exists already, as when one sensor replaces another. */
  isMerge?: boolean;
  /** The first step of a location's rename, in which a selector lists both names. */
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
  /** A record's key is this and its id. Without a final slash it is the key of the only record, whose id is ''. */
  prefix: string;
  /** A key that is written with every change. A change that has read all records is tried again if it moves. */
  head?: string;
  /** A record that fails it is damaged. Fields that it does not know are kept. */
  schema: z.ZodType<T>;
  /** Default: JSON. */
  encode?(record: T, keys?: SiteKeyRing): string;
  decode?(value: string, keys?: SiteKeyRing): unknown;
  /** Whether an older release wrote this value instead of deleting the record. */
  isTombstone?(value: string, keys?: SiteKeyRing): boolean;
  /** The parts of the record that name something. A rename assigns to their fields, unless `moved` is given. */
  refs?(record: T, id: string): Ref[];
  /** For names inside a text or list. It gets every record, and must be idempotent. */
  moved?(record: T, change: NameChange, all: T[]): T;
  /** The audit event of a rename. */
  moveAct?: string;
  /** Adds to that event. Each record then gets its own. */
  moveDetails?(after: T | undefined, id: string, change?: NameChange): Act['details'];
  /** An id is a device's name, or begins with one and a slash. */
  isKeyedByDevice?: boolean;
  /** What such an id holds after a merge. Default: its own record, or else the moved one. */
  merged?(moved: T, own: T | undefined): T | undefined;
  /** What becomes of such a record when its device is removed, and when another is renamed to its name. Default: it stays. */
  removed?(record: T): T | undefined;
  reused?(record: T): T | undefined;
  /** The records give access, and so follow a rename only on request. */
  grantsAccess?: boolean;
  /** What is kept of a record that may be outdated. */
  restored?(record: T, cause: RestoreCause): T | undefined;
  /** A gateway keeps a copy on its disk for serializable reads, even with etcd or ZooKeeper. */
  isSaved?: boolean;
  /** A change that leaves the record as it was is written and audited too. */
  auditsUnchanged?: boolean;
  /** For the contract test, if it cannot derive a record from the schema. The id is `example`, or the device. */
  example?(names: Record<'device' | 'metric' | 'location' | 'contact', string>): T;
}

/** Undefined if the value is missing or damaged. */
export function recordIn<T>(
  { schema, decode, grantsAccess }: Declaration<T>,
  value = '',
  keys?: SiteKeyRing,
): T | undefined {
  try {
    const stored: unknown = decode ? decode(value, keys) : JSON.parse(value);
    const { data, error } = schema.safeParse(stored);
    if (error === undefined) return withUnknownFields(data, stored) as T;
    // In a grant, the unknown field may be a restriction.
    return !grantsAccess && error.issues.every(({ code }) => code === 'unrecognized_keys') ? (stored as T) : undefined;
  } catch {
    return undefined;
  }
}

export const storedValue = <T>({ encode }: Declaration<T>, record: T, keys?: SiteKeyRing): string =>
  encode ? encode(record, keys) : JSON.stringify(record);

function withUnknownFields(parsed: unknown, stored: unknown): unknown {
  if (parsed === stored || !(parsed instanceof Object && stored instanceof Object)) return parsed;
  const known = Object.entries(parsed).map(([key, value]) => [key, withUnknownFields(value, Reflect.get(stored, key))]);
  return Array.isArray(parsed) ? known.map(([, value]) => value) : { ...stored, ...Object.fromEntries(known) };
}
