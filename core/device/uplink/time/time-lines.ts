import { z } from 'zod';
import { READING_LIMITS } from '../../../protocol/index.ts';
import { PPM, shownAt } from '../../clock-sync/mesh-time/index.ts';

/*
 * Maps each OS boot's monotonic clock to mesh time, so that readings taken before clock sync can be timestamped later.
 *
 * Each run of the shim adds a linear mapping (a TimeLine) at its first sync, and a reading uses the first mapping made after it.
 * A boot that never synced is estimated once a later boot syncs: it lies between the last known time and the next boot's start.
 * Its last reading is placed just before that start, unless its wall clock gave a time within the interval.
 * Without a boot id, an earlier run counts as part of the current boot if both its clocks put its last reading there.
 *
 * The monotonic clock stops during suspend, so a suspend between a reading and its mapping causes an error of that length.
 *
 * Results are never revised, so a republished reading keeps its timestamp.
 */

export interface TimeLine {
  /** At monotonic time `atMs`, mesh time was `shownMs`, advancing at `rate`. */
  atMs: number;
  shownMs: number;
  rate: number;
  uncertaintyMs: number;
  growthPpm: number;
}

const lineSchema = z.object({
  atMs: z.number(),
  shownMs: z.number(),
  rate: z.number().min(0.99).max(1.01),
  uncertaintyMs: z.number().min(0),
  growthPpm: z.number().min(0),
});

const osBootSchema = z.object({
  id: z.string(),
  lines: z.array(lineSchema),
  /** The last unsynchronized reading's monotonic time, and its wall time if plausible. */
  lastMs: z.number().optional(),
  lastWallMs: z.number().optional(),
  lastStampMs: z.number().optional(),
  /** For a boot that never synced: its estimated start, and the upper limit for its timestamps. */
  settled: z.object({ startMs: z.number(), untilMs: z.number() }).optional(),
});

export type OsBoot = z.infer<typeof osBootSchema>;

/** Oldest first; the current boot is last. */
export const osBootsSchema = z.array(osBootSchema);

/** The newest log record's clock information at startup. */
export type LastRecord =
  | { kind: 'unstamped'; osBoot: string; monotonicMs: number; wallMs: number | undefined }
  | { kind: 'stamped'; stampMs: number };

const BOOTS_MAX = 32;
const LINES_MAX = 16;
/** The id of a run on a machine that has no boot id. */
const RANDOM_ID = /^[0-9a-f]{8}$/;
/** A timestamp with more uncertainty does not count as synchronized. */
export const SYNC_UNCERTAINTY_MS_MAX = 1_000;

/** Appends the current OS boot to the boot history, and saves the newest log record's times in the boot that wrote it. */
export function withCurrentBoot(osBoots: readonly OsBoot[], present: string, last: LastRecord | undefined): OsBoot[] {
  const known = osBoots.map((osBoot) => ({ ...osBoot }));
  if (last?.kind === 'unstamped' && !known.some(({ id }) => id === last.osBoot))
    known.push({ id: last.osBoot, lines: [] });
  const of = last?.kind === 'unstamped' ? known.find(({ id }) => id === last.osBoot) : known.at(-1);
  if (of !== undefined && last?.kind === 'stamped') of.lastStampMs = last.stampMs;
  if (of !== undefined && last?.kind === 'unstamped') {
    of.lastMs = last.monotonicMs;
    if (last.wallMs === undefined) delete of.lastWallMs;
    else of.lastWallMs = last.wallMs;
  }
  if (known.at(-1)?.id !== present) known.push({ id: present, lines: [] });
  return known.slice(-BOOTS_MAX);
}

/** Adds a monotonic-to-mesh-time mapping to the current OS boot, and estimates the start of earlier boots that never synced. */
export function withLine(osBoots: readonly OsBoot[], line: TimeLine): OsBoot[] {
  const changed = osBoots.map((osBoot) => ({ ...osBoot }));
  const present = changed.at(-1) as OsBoot;
  present.lines = [...present.lines, line].slice(-LINES_MAX);
  const first = present.lines[0] as TimeLine;
  let untilMs = shownAt(first, 0);
  for (let at = changed.length - 2; at >= 0; at--) {
    const osBoot = changed[at] as OsBoot;
    if (osBoot.lines.length > 0 || osBoot.settled !== undefined) break;
    const { id, lastMs = 0, lastWallMs = 0 } = osBoot;
    const isUnnamed = RANDOM_ID.test(id) || RANDOM_ID.test(present.id);
    if (isUnnamed && lastMs <= first.atMs && lastWallMs > shownAt(first, 0)) {
      osBoot.settled = { startMs: shownAt(first, lastMs) - lastMs, untilMs: first.shownMs };
      continue;
    }
    const startMs = startOf(osBoot, lastKnownMs(changed.slice(0, at)), untilMs);
    osBoot.settled = { startMs, untilMs };
    untilMs = Math.min(startMs, untilMs);
  }
  return changed;
}

/**
 * Converts a monotonic time in an OS boot to mesh time; undefined while unknown. The current boot needs a clock sync after that
 * time, unless the shim has stopped waiting for one (`isLast`).
 */
export function momentIn(
  osBoots: readonly OsBoot[],
  id: string,
  monotonicMs: number,
  isLast = false,
): { ms: number; isSynchronised: boolean } | undefined {
  const osBoot = osBoots.findLast((one) => one.id === id);
  if (osBoot === undefined) return undefined;
  const behind = osBoot.lines.find(({ atMs }) => atMs >= monotonicMs);
  const line = behind ?? (osBoot === osBoots.at(-1) && !isLast ? undefined : osBoot.lines.at(-1));
  if (line !== undefined) {
    const uncertaintyMs = line.uncertaintyMs + Math.abs(line.atMs - monotonicMs) * line.growthPpm * PPM;
    const isSynchronised = behind !== undefined && uncertaintyMs <= SYNC_UNCERTAINTY_MS_MAX;
    return { ms: shownAt(line, monotonicMs), isSynchronised };
  }
  if (osBoot.settled === undefined) return undefined;
  return { ms: Math.min(osBoot.settled.startMs + monotonicMs, osBoot.settled.untilMs), isSynchronised: false };
}

function startOf({ lastMs = 0, lastWallMs }: OsBoot, notBeforeMs: number | undefined, untilMs: number): number {
  const byWallMs = lastWallMs === undefined ? undefined : lastWallMs - lastMs;
  const earliestMs = notBeforeMs ?? READING_LIMITS.pastWallMs;
  if (byWallMs !== undefined && byWallMs >= earliestMs && byWallMs + lastMs <= untilMs) return byWallMs;
  return Math.max(notBeforeMs ?? Number.NEGATIVE_INFINITY, untilMs - lastMs);
}

function lastKnownMs(osBoots: readonly OsBoot[]): number | undefined {
  const known = osBoots.flatMap(({ lines, lastMs = 0, lastStampMs, settled }) => [
    ...lines.map((line) => shownAt(line, Math.max(line.atMs, lastMs))),
    ...(lastStampMs === undefined ? [] : [lastStampMs]),
    ...(settled === undefined ? [] : [Math.min(settled.startMs + lastMs, settled.untilMs)]),
  ]);
  return known.length === 0 ? undefined : Math.max(...known);
}
