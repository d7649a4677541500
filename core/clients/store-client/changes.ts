import { z } from 'zod';
import type { Span } from '../../base/time/index.ts';

/** The embedded store's route that lists and reads the readings written since a cursor, in that store's own data. */
export const CHANGES_PATH = '/store/changes';

const spans = z.array(z.tuple([z.int(), z.int()]));

/** A place in the write order of each store, by the id of that store's write history. */
export const cursorsSchema = z.record(z.string().max(32), z.int());
export type Cursors = z.output<typeof cursorsSchema>;

const ofDatabase = z.object({ database: z.string(), cursors: cursorsSchema });
export const changesRequestSchema = z.discriminatedUnion('action', [
  /** Lists up to `limit` series from the key `fromKey` on. The first request starts the store's write history. */
  ofDatabase.extend({ action: z.literal('list'), fromKey: z.string(), limit: z.int().min(0) }),
  /** Reads one page of these series, in this order. Leaves out rows that were written after `until`, which the next list will have. */
  ofDatabase.extend({ action: z.literal('read'), until: cursorsSchema, series: z.array(z.tuple([z.string(), spans])) }),
  /** Ends the write history, when the last consumer is removed. */
  ofDatabase.extend({ action: z.literal('forget') }),
]);
export type ChangesRequest = z.output<typeof changesRequestSchema>;

export interface ChangeList {
  id: string;
  /** The cursor after the newest write, which is durable. */
  stamp: number;
  /** False if no cursor is from this store's history. Everything then counts as changed. */
  isKnown: boolean;
  /** When the first reading after the cursor was written; absent if none was. */
  sinceMs?: number | undefined;
  /** The retention cutoff. */
  keptFromMs: number;
  /** Includes every DELETE and DROP after the cursor. An empty key stands for all series. */
  removed: [key: string, spans: Span[]][];
  /** The times that may have changed in every series. */
  shared: Span[];
  /** Series keys in byte order, each with the further times that may have changed. */
  series: [key: string, spans: Span[]][];
}

/** A time in ms, its remaining ns, and then a value or null for each field. */
export type ChangedRow = [timeMs: number, belowNs: number, ...values: (number | string | boolean | null)[]];

export interface ChangePage {
  /** `fields` is sorted. `old` has the requested rows that this store already had at the cursor. */
  series: { key: string; fields: string[]; rows: ChangedRow[]; old: ChangedRow[] }[];
  /** Where the next page starts; absent if all was read. */
  next?: [key: string, timeMs: number] | undefined;
  /** The keys of the series of which this store has lost requested rows. */
  damaged: string[];
}
