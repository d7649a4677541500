import { z } from 'zod';

/** Versions 1 and 2 have no sealed records, and the accounts and KV records of version 1 need migrations. */
export const MANIFEST_VERSION = 3;

/** A reference to a stored object. `hash` is the only text in a manifest that becomes part of a path, so it must be hexadecimal. */
const ref = z.object({ hash: z.string().regex(/^[0-9a-f]{32}$/), bytes: z.int().min(0) });
export type Ref = z.infer<typeof ref>;

const file = z.object({
  id: z.int().min(0),
  mtimeMs: z.number(),
  isComplete: z.boolean(),
  fields: z.string().optional(),
  /**
   * The parts of the data file. A backup skips parts whose `version` it already has, so a partly unreadable part is saved without a
   * `version`, which makes the next backup read it again.
   */
  pieces: z.array(ref.extend({ version: z.string().optional() })),
});

export const manifestSchema = z.object({
  version: z.literal([1, 2, MANIFEST_VERSION]),
  /** Orders the snapshots, since a clock can be wrong. */
  number: z.int().min(1),
  createdMs: z.number(),
  site: z.string(),
  host: z.string(),
  /** The data folder was encrypted. */
  wasEncrypted: z.boolean().optional(),
  /** Distinguishes sites of the same name. */
  siteId: z.string(),
  /** A hash of the source machine and data folder, so it differs between copies of a site. A backup prunes only snapshots of its origin. */
  origin: z.string(),
  /** Gzipped NDJSON: a backup file's records, except for the points. */
  state: z.array(ref),
  /** The state needs a recovery key; see `sealed` in archive.ts. */
  isSealed: z.boolean().optional(),
  stores: z.array(
    z.object({
      name: z.string(),
      catalogue: ref,
      days: ref.optional(),
      files: z.array(file),
      lossMs: z.number().optional(),
    }),
  ),
  group: z.object({ placedBy: z.string(), order: z.array(z.array(z.string())) }).optional(),
  readings: z.number(),
  retentionDays: z.number().optional(),
  missing: z.array(z.string()),
  /** Each run verifies some old objects, in the order of their hashes. The next run continues after this hash. */
  rereadTo: z.string(),
  /** The damaged objects of earlier snapshots that this run could not replace. */
  damaged: z.array(z.string()),
  /** This run's retention, which is the next run's default. A manifest of version 1 may lack it and the fields below. */
  retention: z.object({ keep: z.int().min(1), history: z.boolean() }).optional(),
  /** The numbers of the earlier snapshots that are exempt from thinning; see holds.ts. */
  held: z.array(z.int()).optional(),
  /** The site recorded this snapshot before it was copied. */
  isReported: z.boolean().optional(),
});
export type Manifest = z.infer<typeof manifestSchema>;

export function refsOf({ state, stores }: Pick<Manifest, 'state' | 'stores'>): Ref[] {
  const ofStores = stores.flatMap(({ catalogue, days, files }) => [
    catalogue,
    days ?? [],
    ...files.map(({ pieces }) => pieces),
  ]);
  return [...state, ...ofStores.flat()];
}

export const bytesOf = (all: readonly { bytes: number }[]): number => all.reduce((sum, { bytes }) => sum + bytes, 0);
