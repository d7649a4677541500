import { z } from 'zod';

/** Limit on one broker's subscription filters. Receivers refuse and count a larger set. */
export const FILTERS_MAX = 1_000_000;
const FRAME_TEXT_BYTES_MAX = 256 * 1024;

/**
 * The clients' filter limit of 1,024, plus the `~` that marks a share group whose members are offline
 * (shared-subscriptions/advertised.ts).
 */
const FILTER_CHARS_MAX = 1_025;

const filters = z.array(z.string().min(1).max(FILTER_CHARS_MAX));

/** The delta from version `base` to `version` of a broker's filters. Base 0 is the empty set. */
export const interestFrameSchema = z.object({
  type: z.literal('interest'),
  node: z.string().min(1).max(64),
  boot: z.string().min(1).max(128),
  version: z.int().min(1),
  base: z.int().min(0),
  /** SetHash of the whole set at this version. */
  hash: z.string().max(32),
  add: filters,
  remove: filters,
  /** More frames follow; the change applies with the last one. */
  more: z.boolean(),
});

export type InterestFrame = z.infer<typeof interestFrameSchema>;

/** A version of a broker's filter set. Versions are comparable only within one process run (`boot`). */
export interface InterestVersion {
  boot: string;
  version: number;
  hash: string;
}

export function interestFrames(
  head: InterestVersion & { node: string; base: number },
  change: { add: Iterable<string>; remove: Iterable<string> },
): InterestFrame[] {
  const { node, boot, version, base, hash } = head;
  const begin = (): InterestFrame => {
    return { type: 'interest', node, boot, version, base, hash, add: [], remove: [], more: false };
  };
  let frame = begin();
  const frames = [frame];
  let textBytes = 0;
  const place = (list: 'add' | 'remove', filter: string): void => {
    const filterBytes = Buffer.byteLength(JSON.stringify(filter)) + 1;
    textBytes += filterBytes;
    if (textBytes > FRAME_TEXT_BYTES_MAX) {
      frame.more = true;
      frame = begin();
      frames.push(frame);
      textBytes = filterBytes;
    }
    frame[list].push(filter);
  };
  for (const filter of change.remove) place('remove', filter);
  for (const filter of change.add) place('add', filter);
  return frames;
}
