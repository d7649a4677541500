import { z } from 'zod';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { loadMirrored, type MirrorOptions, writeMirrored } from '../../../core/files/index.ts';
import { spansSchema } from '../../jobs/rollups/index.ts';
import { dedupSnapshotSchema, deliverySnapshotSchema } from '../accounting/index.ts';
import { progressBelow, replicationProgressSchema } from '../replication/index.ts';

export const PROGRESS_VERSIONS = [1, 2, 3];

const count = z.int().min(0);

/** What every version has saved: records of the log below this position are in the ledger. */
const positions = { takenPosition: count };
/** Of the time when there was one store: records below this position are in it. */
const inOneStore = { replicatedPosition: count };

/**
 * What a gateway knows beside its buffer's log, saved every few seconds. After a crash the log is read again from
 * `takenPosition` on, and what `replication` does not cover is written to the stores again, where it changes nothing.
 */
const progressSchema = z.object({
  version: z.literal(3),
  ...positions,
  replication: replicationProgressSchema,
  ledger: dedupSnapshotSchema,
  /** What this gateway itself has written to the store. */
  written: z.object({ stored: count, rejected: count }),
  unnumbered: z.object({ taken: count, stored: count, rejected: count, buffered: count, dropped: count.default(0) }),
  /** Minutes of which readings were stored, and the site does not know yet. */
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

/** Before it was known of each number what became of it. */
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

/** Resolves with its length. */
export async function saveProgress(path: string, progress: GatewayProgress): Promise<number> {
  const text = JSON.stringify(progress);
  await writeMirrored(path, text);
  return text.length;
}

/** The saved progress; undefined on the first start. Throws PROGRESS_DAMAGED when the file and its mirror are damaged. */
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
