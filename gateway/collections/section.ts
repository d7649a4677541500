import type { z } from 'zod';
import type { Input, Operation, Output, PathParams } from '../../core/clients/gateway-client/index.ts';
import type { Ref } from './declaration.ts';

/** Runs an operation inside the gateway, as the user who exports or applies. A change must be `isSelfAudited`. */
export type Call = (<Op extends Operation>(
  op: Op,
  input?: { params?: PathParams<Op>; query?: Input<Op, 'query'>; body?: Input<Op, 'body'> },
) => Promise<Output<Op, 'response'>>) & {
  /** That user, for the audit entry of a change that has no operation. */
  actor: Record<string, string>;
};

/** What a check knows of the site file that is being applied. */
export interface Plan {
  call: Call;
  user: string;
  /** Whether a limit without a unit is in the stored unit, even where people see another. */
  storedUnits: boolean;
  isPruning: boolean;
  /** Whether the user has accepted a change that deletes readings. */
  isConfirmed: boolean;
  /** The records that a section will have afterwards, by id. */
  after<T = Record<string, unknown>>(key: string): ReadonlyMap<string, T>;
  /** Adds a warning about the record that is being checked. */
  warn(text: string): void;
}

/** One top-level key of a site file. A feature lists its sections in `Running.sections`, and `gateway/features/site-file` does the rest. */
export interface Section<T = unknown> {
  key: string;
  /** The sections whose records must be written before this one's, and pruned after them. */
  follows?: readonly string[];
  /** One record as users declare it: strict, and without state, generated ids, times or authors. */
  schema: z.ZodType<T>;
  /** The form in the file, if the command line completes a record before it sends it. */
  written?: { schema: z.ZodType; of(record: T): object };
  /** Without it, the section is a single record instead of a list. */
  idOf?(record: T): string;
  /** The stored records in the declared form, with their secrets in full. */
  read(call: Call): Promise<T[]> | T[];
  /** Sorts the records for export, where it matters which is written first. Default: by id. */
  order?(records: T[]): T[];
  /**
   * Throws if the write would be refused, and changes nothing. Returns the record as `read` will give it, so that a spelled-out default is
   * no difference. It is not called for a record that equals the stored one, `known`.
   */
  check?(record: T, plan: Plan, known: T | undefined): Promise<T> | T;
  /** Throws if the records, each of them valid, would be refused together. It is called whenever any section changes. */
  checkAll?(records: T[], plan: Plan): Promise<void> | void;
  /** The devices, metrics and contacts that a record names. A contact must exist afterwards; a record waits for the others. */
  refs?(record: T): Ref[];
  /** The most records that a site can have. */
  max?: number;
  write(record: T, call: Call, known: T | undefined): Promise<unknown>;
  /** Without it, pruning keeps the section's records. */
  remove?(record: T, call: Call): Promise<unknown>;
  /** Whether pruning keeps this record. */
  isKept?(record: T, plan: Pick<Plan, 'user' | 'after'>): boolean;
  /** `path` is the place of a text in the record, such as `mail.password` or `onEnter.0`. */
  isSecret?(path: string, value: string): boolean;
  /** The file to which an export writes the text at `path`, if it belongs in one. */
  fileOf?(path: string, record: T): string | undefined;
}

/** Infers the type of the records from the schema. */
export const section = <T>(all: Section<NoInfer<T>> & { schema: z.ZodType<T> }): Section => all as Section;
