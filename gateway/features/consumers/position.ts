import { hash } from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type ChangedRow, cursorsSchema } from '../../../core/clients/store-client/index.ts';
import { parseSeriesKey, type SeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import type { ConsumerBatch } from '../../../core/operations/consumers.ts';
import type { Declaration } from '../../collections/index.ts';

/** All that a consumer's next batch depends on, so any gateway can continue from it. */
const positionSchema = z.object({
  /** Readings with earlier timestamps are not wanted. */
  fromMs: z.int(),
  /** Expiry up to this time has been reported. Absent until a consumer of all history has first read. */
  keptFromMs: z.number().optional(),
  /** Whatever a store was sent before its cursor has been delivered. */
  cursors: cursorsSchema,
  /** A round in progress: the cursors that it will reach, and the series and time at which it continues. */
  round: z.object({ until: cursorsSchema, key: z.string(), timeMs: z.int() }).optional(),
  /** The `idOf` each reading that was delivered before it was stored, and that a round must therefore skip. */
  sent: z.array(z.string()),
  /** Whether the last page met damage, which is reported once. */
  isDamaged: z.boolean().optional(),
  /** A hash of the scope and the selector, if they have limited the readings so far. */
  filter: z.string().optional(),
  /** The revision of the devices' labels up to which changes have been reported. */
  labels: z.int().optional(),
  /** The last deletion or rename that was reported. */
  edit: z.string(),
});
export type Position = z.output<typeof positionSchema>;

export const encodePosition = (position: Position): string =>
  Buffer.from(JSON.stringify(position)).toString('base64url');

/** Throws USAGE. */
export function decodePosition(text: string): Position {
  const position = tryParseJson(Buffer.from(text, 'base64url'), positionSchema);
  if (position !== undefined) return position;
  throw new LatticeError('USAGE', "That is not a consumer's position. Pass a batch's `position` unchanged.");
}

export function namesOf(key: string): Pick<ConsumerBatch['series'][number], 'id' | 'site' | 'device'> {
  const { site = '', device = '', ...others } = Object.fromEntries((parseSeriesKey(key) as SeriesKey).tags);
  const parts = [site, device, ...Object.entries(others).flat()];
  return { id: parts.map(encodeURIComponent).join('/'), site, device };
}

/** Equal for two rows of equal series, time and values. */
export function textOf(key: string, fields: readonly string[], row: ChangedRow): string {
  const values = fields.flatMap((name, at) => (row[at + 2] === null ? [] : [name, row[at + 2]]));
  return JSON.stringify([key, row[0], row[1], values]);
}

/** A short form of `textOf`. It begins with the time, so that a round hashes only the rows that can match. */
export const idOf = (timeMs: number, text: string): string => `${timeMs} ${hash('sha256', text, 'base64').slice(0, 8)}`;

const recordSchema = z.object({
  owner: z.string(),
  position: z.string(),
  createdAtMs: z.number(),
  committedAtMs: z.number().optional(),
});

export const CONSUMER_RECORDS: Declaration<z.output<typeof recordSchema>> = {
  name: 'consumer',
  prefix: 'lattice/consumers/',
  schema: recordSchema,
};
