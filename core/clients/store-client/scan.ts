import { z } from 'zod';
import { ROLLUP_LEVELS } from '../../protocol/index.ts';
import { decodeFrame } from './frame.ts';
import type { HttpRequest, RawAnswer } from './http-client.ts';

/** The embedded store's route that returns one device's numeric readings or rollups as binary columns. */
export const SCAN_PATH = '/store/scan';
export const SCAN_VALUES_MAX = 128_000;
/** The rollup fields from which a scan with `stepMs` aggregates each interval, in the order of their columns. */
export const STEP_PARTS = ['min', 'max', 'sum', 'count', 'last'] as const;

const timeMs = z.int().min(-9.2e12).max(9.2e12);
export const scanRequestSchema = z.object({
  database: z.string(),
  site: z.string(),
  device: z.string(),
  level: z.enum(ROLLUP_LEVELS).optional(),
  fields: z.array(z.string()).min(1).max(1_000).readonly(),
  fromMs: timeMs,
  /** Exclusive. */
  toMs: timeMs,
  /** Aggregates into intervals of this length. `fields` must then be one raw field, or the STEP_PARTS of one metric's rollups. */
  stepMs: timeMs.min(1).optional(),
  valuesMax: z.int().min(1).max(SCAN_VALUES_MAX),
  /** If true, a store that is part of a replicated group reads only its local data, without asking the other stores. */
  isOwn: z.boolean().optional(),
});
export type ScanRequest = z.output<typeof scanRequestSchema>;

export interface ScanPage {
  /**
   * Times in epoch ms, then a column for each field; NaN is no value. With `stepMs`, the times are followed by STEP_PARTS, and then by the
   * highest number of readings in any minute of the interval, which is -1 (unknown) when scanning rollups.
   */
  columns: Float64Array[];
  /** Where the next page starts; absent on the last. */
  nextMs?: number | undefined;
  warnings: readonly string[];
  rowsRead: number;
}

/** Resolves with undefined if the caller has to use InfluxQL. */
export type ReadScan = (request: Omit<ScanRequest, 'database'>) => Promise<ScanPage | undefined>;

/**
 * Requests one page of a scan. Returns undefined if the store refuses or lacks the route. The caller should then query with InfluxQL, which
 * either returns the data or reports the error.
 */
export async function requestScan(
  request: ScanRequest,
  send: (request: HttpRequest) => Promise<RawAnswer>,
): Promise<ScanPage | undefined> {
  const { status, bytes } = await send({ method: 'POST', path: SCAN_PATH, body: JSON.stringify(request) });
  if (status !== 200) return undefined;
  try {
    const { header, columns } = decodeFrame(bytes);
    return { ...(header as ScanPage), columns };
  } catch {
    return undefined;
  }
}
