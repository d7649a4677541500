import { z } from 'zod';
import { PPM, shownAt } from '../../core/clock-sync/mesh-time/index.ts';
import { READING_LIMITS } from '../../core/protocol/index.ts';

/*
 * Maps each boot's monotonic clock to mesh time, so that readings taken before clock sync can be timestamped later.
 *
 * Each run of the shim adds a line (a linear mapping) at its first sync, and a reading uses the first line after it. A boot that
 * never synced is estimated once a later boot syncs: it lies between the last known time and the next boot's start. Its last
 * reading is placed just before that start, unless its wall clock gave a time within the interval.
 *
 * The monotonic clock stops during suspend, so a suspend between a reading and its line causes an error of that length.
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

const lifeSchema = z.object({
  id: z.string(),
  lines: z.array(lineSchema),
  /** The last unsynchronized reading's monotonic time, and its wall time if plausible. */
  lastMs: z.number().optional(),
  lastWallMs: z.number().optional(),
  /** The boot's last mesh timestamp. */
  lastStampMs: z.number().optional(),
  /** For a boot that never synced: its estimated start, and the upper limit for its timestamps. */
  settled: z.object({ startMs: z.number(), untilMs: z.number() }).optional(),
});

export type Life = z.infer<typeof lifeSchema>;

/** Oldest first; the current boot is last. */
export const livesSchema = z.array(lifeSchema);

/** The newest log record's clock information at startup. */
export type LastRecord =
  | { kind: 'unstamped'; life: string; monotonicMs: number; wallMs: number | undefined }
  | { kind: 'stamped'; stampMs: number };

const LIVES_MAX = 32;
const LINES_MAX = 16;
/** A timestamp with more uncertainty does not count as synchronized. */
export const SYNC_UNCERTAINTY_MS_MAX = 1_000;

/** Appends the current boot, and notes the last record on the boot that it belongs to. */
export function withPresent(lives: readonly Life[], present: string, last: LastRecord | undefined): Life[] {
  const known = lives.map((life) => ({ ...life }));
  if (last?.kind === 'unstamped' && !known.some(({ id }) => id === last.life)) known.push({ id: last.life, lines: [] });
  const of = last?.kind === 'unstamped' ? known.find(({ id }) => id === last.life) : known.at(-1);
  if (of !== undefined && last?.kind === 'stamped') of.lastStampMs = last.stampMs;
  if (of !== undefined && last?.kind === 'unstamped') {
    of.lastMs = last.monotonicMs;
    if (last.wallMs === undefined) delete of.lastWallMs;
    else of.lastWallMs = last.wallMs;
  }
  if (known.at(-1)?.id !== present) known.push({ id: present, lines: [] });
  return known.slice(-LIVES_MAX);
}

/** Adds a line to the current boot, and estimates the preceding boots that never synced. */
export function withLine(lives: readonly Life[], line: TimeLine): Life[] {
  const changed = lives.map((life) => ({ ...life }));
  const present = changed.at(-1) as Life;
  present.lines = [...present.lines, line].slice(-LINES_MAX);
  let untilMs = shownAt(present.lines[0] as TimeLine, 0);
  for (let at = changed.length - 2; at >= 0; at--) {
    const life = changed[at] as Life;
    if (life.lines.length > 0 || life.settled !== undefined) break;
    const startMs = startOf(life, lastKnownMs(changed.slice(0, at)), untilMs);
    life.settled = { startMs, untilMs };
    untilMs = Math.min(startMs, untilMs);
  }
  return changed;
}

/**
 * The mesh time of a moment in a boot; undefined while unknown. The current boot needs a line after the moment, which this run
 * will add, unless the wait for it has been abandoned (`isLast`).
 */
export function momentIn(
  lives: readonly Life[],
  id: string,
  monotonicMs: number,
  isLast = false,
): { ms: number; isSynchronised: boolean } | undefined {
  const life = lives.findLast((one) => one.id === id);
  if (life === undefined) return undefined;
  const behind = life.lines.find(({ atMs }) => atMs >= monotonicMs);
  const line = behind ?? (life === lives.at(-1) && !isLast ? undefined : life.lines.at(-1));
  if (line !== undefined) {
    const uncertaintyMs = line.uncertaintyMs + Math.abs(line.atMs - monotonicMs) * line.growthPpm * PPM;
    const isSynchronised = behind !== undefined && uncertaintyMs <= SYNC_UNCERTAINTY_MS_MAX;
    return { ms: shownAt(line, monotonicMs), isSynchronised };
  }
  if (life.settled === undefined) return undefined;
  return { ms: Math.min(life.settled.startMs + monotonicMs, life.settled.untilMs), isSynchronised: false };
}

function startOf({ lastMs = 0, lastWallMs }: Life, notBeforeMs: number | undefined, untilMs: number): number {
  const byWallMs = lastWallMs === undefined ? undefined : lastWallMs - lastMs;
  const earliestMs = notBeforeMs ?? READING_LIMITS.pastWallMs;
  if (byWallMs !== undefined && byWallMs >= earliestMs && byWallMs + lastMs <= untilMs) return byWallMs;
  return Math.max(notBeforeMs ?? Number.NEGATIVE_INFINITY, untilMs - lastMs);
}

/** The latest known mesh time of these boots. */
function lastKnownMs(lives: readonly Life[]): number | undefined {
  const known = lives.flatMap(({ lines, lastMs = 0, lastStampMs, settled }) => [
    ...lines.map((line) => shownAt(line, Math.max(line.atMs, lastMs))),
    ...(lastStampMs === undefined ? [] : [lastStampMs]),
    ...(settled === undefined ? [] : [Math.min(settled.startMs + lastMs, settled.untilMs)]),
  ]);
  return known.length === 0 ? undefined : Math.max(...known);
}
