import { z } from 'zod';
import { SECTOR_BYTES } from './partition-table.ts';

/*
 * This marker replaces the partition table until the card is written and verified. An interrupted card therefore does not boot,
 * and `--verify` can detect it.
 */
const MARK = 'LATTICE FLASH UNFINISHED\n';

const unfinishedSchema = z.object({ image: z.string(), node: z.string() });
export type Unfinished = z.infer<typeof unfinishedSchema>;

export function unfinishedSector({ image, node }: Unfinished): Uint8Array {
  const sector = Buffer.alloc(SECTOR_BYTES);
  // Truncates long image names, so that the text ends before the partition table's offset.
  sector.write(`${MARK}${JSON.stringify({ image: image.slice(-100), node })}\n`);
  return sector;
}

/** Undefined if the sector has no marker. */
export function parseUnfinished(sector: Uint8Array): Unfinished | undefined {
  const text = Buffer.from(sector).toString('utf8');
  if (!text.startsWith(MARK)) return undefined;
  const json = text.slice(MARK.length, text.indexOf('\n', MARK.length));
  return unfinishedSchema.parse(JSON.parse(json));
}
