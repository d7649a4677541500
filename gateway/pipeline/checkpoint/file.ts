import { z } from 'zod';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { loadMirrored, type MirrorOptions, versioned, writeMirrored } from '../../../core/base/files/index.ts';
import { spansSchema } from '../../jobs/rollups/index.ts';
import { type DedupIndex, dedupSnapshotSchema, deliverySnapshotSchema } from '../accounting/index.ts';
import { progressBelow, replicationProgressSchema } from '../replication/index.ts';

export const PROGRESS_FILE = versioned('progress.json', [3]);

const count = z.int().min(0);

/**
 * A gateway's checkpoint, saved every few seconds. After a crash the log is replayed from `takenPosition`, and records that
 * `replication` does not cover are written again, which is idempotent.
 */
const progressSchema = z.object({
  version: z.literal(3),
  /** The dedup index covers the records below this position. */
  takenPosition: count,
  replication: replicationProgressSchema,
  ledger: dedupSnapshotSchema,
  written: z.object({ stored: count, rejected: count }),
  unnumbered: z.object({ taken: count, stored: count, rejected: count, buffered: count, dropped: count }),
  /** Minutes with newly stored readings that are not yet reported for rollups. */
  touched: spansSchema,
  delivery: deliverySnapshotSchema.optional(),
});
export type GatewayProgress = z.output<typeof progressSchema>;

/** Resolves with the length of the saved text. */
export async function saveProgress(
  path: string,
  { ledger, ...rest }: GatewayProgress,
  devicesJson: string[] = [],
): Promise<number> {
  const devices = [...ledger.devices.map((device) => JSON.stringify(device)), ...devicesJson];
  const head = JSON.stringify({ ...rest, ledger: { ...ledger, devices: undefined } }).slice(0, -'}}'.length);
  const text = `${head},"devices":[${devices.join()}]}}`;
  await writeMirrored(path, text);
  return text.length;
}

/** The checkpoint of a gateway that has not run yet. */
export function firstProgress(index: DedupIndex): GatewayProgress {
  const written = { stored: 0, rejected: 0 };
  const unnumbered = { ...written, taken: 0, buffered: 0, dropped: 0 };
  const start = { takenPosition: 0, replication: progressBelow(0), touched: [] };
  return { version: 3, ...start, ledger: index.snapshot(), written, unnumbered };
}

export const seedProgress = (path: string, index: DedupIndex): Promise<number> =>
  saveProgress(path, firstProgress(index));

/** Undefined on the first start. Throws PROGRESS_DAMAGED if both the file and its mirror are damaged. */
export async function loadProgress(path: string, log?: MirrorOptions['log']): Promise<GatewayProgress | undefined> {
  const parse = (content: Buffer): GatewayProgress => {
    try {
      return progressSchema.parse(JSON.parse(content.toString()));
    } catch (cause) {
      throw new LatticeError('PROGRESS_DAMAGED', `${path}: ${messageOf(cause)}`, { cause });
    }
  };
  return loadMirrored(path, parse, { log }).catch((error: unknown) => {
    throw codeOf(error) === 'DATA_DAMAGED' ? new LatticeError('PROGRESS_DAMAGED', messageOf(error)) : error;
  });
}
