import { z } from 'zod';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { loadMirrored, type MirrorOptions, versioned, writeMirrored } from '../../../core/files/index.ts';
import { spansSchema } from '../../jobs/rollups/index.ts';
import { type DedupIndex, dedupSnapshotSchema, deliverySnapshotSchema } from '../accounting/index.ts';
import { progressBelow, replicationProgressSchema } from '../replication/index.ts';

export const PROGRESS_FILE = versioned('progress.json', [1, 2, 3]);

const count = z.int().min(0);

/** In every version: the dedup index covers the records below this position. */
const positions = { takenPosition: count };
/** In the single-store versions: the store has the records below this position. */
const inOneStore = { replicatedPosition: count };

/**
 * A gateway's checkpoint, saved every few seconds. After a crash the log is replayed from `takenPosition`, and records that
 * `replication` does not cover are written again, which is idempotent.
 */
const progressSchema = z.object({
  version: z.literal(3),
  ...positions,
  replication: replicationProgressSchema,
  ledger: dedupSnapshotSchema,
  written: z.object({ stored: count, rejected: count }),
  unnumbered: z.object({ taken: count, stored: count, rejected: count, buffered: count, dropped: count.default(0) }),
  /** Minutes with newly stored readings that are not yet reported for rollups. */
  touched: spansSchema.default([]),
  delivery: deliverySnapshotSchema.optional(),
});
export type GatewayProgress = z.output<typeof progressSchema>;

const secondProgressSchema = progressSchema
  .omit({ replication: true })
  .extend({ version: z.literal(2), ...inOneStore })
  .transform(({ replicatedPosition, ...rest }): GatewayProgress => {
    return { ...rest, version: 3, replication: progressBelow(replicatedPosition) };
  });

/** Checkpoint version 1, which kept only totals, not whether the reading with each sequence number was stored or rejected. */
const firstProgressSchema = z.object({
  version: z.literal(1),
  ...positions,
  ...inOneStore,
  stored: count,
  rejected: count,
  buffered: count,
  ledger: dedupSnapshotSchema.extend({ unsequenced: count }),
});
export type FirstProgress = z.output<typeof firstProgressSchema>;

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

/** Writes the checkpoint of a gateway that has not run yet. */
export async function seedProgress(path: string, index: DedupIndex): Promise<void> {
  const written = { stored: 0, rejected: 0 };
  const unnumbered = { ...written, taken: 0, buffered: 0, dropped: 0 };
  const start = { takenPosition: 0, replication: progressBelow(0), touched: [] };
  await saveProgress(path, { version: 3, ...start, ledger: index.snapshot(), written, unnumbered });
}

/** Undefined on the first start. Throws PROGRESS_DAMAGED if both the file and its mirror are damaged. */
export async function loadProgress(
  path: string,
  log?: MirrorOptions['log'],
): Promise<GatewayProgress | FirstProgress | undefined> {
  const parse = (content: Buffer): GatewayProgress | FirstProgress => {
    try {
      return z.union([progressSchema, secondProgressSchema, firstProgressSchema]).parse(JSON.parse(content.toString()));
    } catch (cause) {
      throw new LatticeError('PROGRESS_DAMAGED', `${path}: ${messageOf(cause)}`, { cause });
    }
  };
  return loadMirrored(path, parse, { log }).catch((error: unknown) => {
    throw codeOf(error) === 'DATA_DAMAGED' ? new LatticeError('PROGRESS_DAMAGED', messageOf(error)) : error;
  });
}
