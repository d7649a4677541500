import { z } from 'zod';
import { DAY_MS, HOUR_MS } from '../../../core/base/time/units.ts';

/*
 * Decides when to notify the contact that a problem has begun or ended. A problem begins once enough checks have seen it, and ends once
 * several have not. If it returns, it is reported again, but must then stay absent for longer to end, so an intermittent problem stays
 * open. Checks are counted instead of elapsed time, so that a process pause or a clock jump triggers no notification.
 */

export const CHECK_MS = 30_000;
/**
 * A problem is reported after `due` checks, or after `whileDown` checks if a broker or gateway is down and may just be rebooting. It ends
 * after `over` checks without it. Problems due within `slack` checks of each other share a message, since they probably have one cause.
 */
const CHECKS = { due: 5, whileDown: 11, over: 5, slack: 2 };
/**
 * An unreported problem's count rises by 1 at each check that sees it, and falls by only this much at each that does not, so that an
 * intermittent problem is reported eventually. If it was seen while a broker or gateway was down, the count falls by 1 instead, so that
 * repeated restarts do not add up to a report.
 */
const ABSENCE_WEIGHT = 0.25;
/**
 * How much longer a problem must stay absent to count as over, indexed by how often it has recurred. The last value exceeds a day, so that
 * a problem that recurs every night is not announced as solved each day.
 */
const QUIET_MS = [0, HOUR_MS, 26 * HOUR_MS];
const REMEMBER_MS = 48 * HOUR_MS;
/** Limit on the problems tracked separately for one code. Any further ones are tracked as a single problem. */
const PER_CODE_MAX = 20;
const WRITES_MAX = 100;
/** The problems of this code end together, since only the latest are reported while the readings of all still await replay. */
const ENDS_TOGETHER = 'READINGS_REJECTED';

const sightingSchema = z.object({
  text: z.string(),
  /** The start of `text`, without details or advice. */
  headline: z.string(),
  part: z.string().optional(),
  /** When the problem last got worse. An open problem is then reported again, at most once a day. */
  worsenedMs: z.number().optional(),
});
/**
 * A problem seen in one check. `id` is CODE/SUBJECT. `cover` suppresses its notification: it is `told` if an alert rule has already
 * reported the problem, and `pending` if the problem is silenced or an alert may yet report it.
 */
export type Sighting = z.infer<typeof sightingSchema> & { id: string; cover?: 'told' | 'pending' | undefined };

export const codeIn = (id: string): string => id.slice(0, id.indexOf('/'));

/** A problem that has been announced to the site's contact. `atMs` is when this record last changed. */
export const toldSchema = sightingSchema.extend({
  state: z.enum(['open', 'absent', 'over']),
  sinceMs: z.number(),
  atMs: z.number(),
  returns: z.number(),
  isByRule: z.boolean(),
  /** The id does not derive from the problem's subject, so no sighting will have it. */
  isUnidentified: z.boolean().optional(),
});
export type Told = z.infer<typeof toldSchema>;

export interface Check {
  seen: readonly Sighting[];
  told: ReadonlyMap<string, Told>;
  /** The brokers and gateways that did not respond. Their problems must not be treated as solved. */
  unheard: readonly string[];
  nowMs: number;
}

/**
 * The problems to notify as begun or ended, and the updates to the stored `Told` records. The caller must commit `writes` together with the
 * notifications; until then, each check returns them again.
 */
export interface News {
  begun: (Told & { id: string })[];
  ended: (Told & { id: string })[];
  writes: Map<string, Told | undefined>;
}

type Pending = Sighting & { checks: number; needed: number; sinceMs: number };

export class Tracker {
  readonly #pending = new Map<string, Pending>();
  #absences = new Map<string, number>();

  step(check: Check): News {
    const seen = limited([...lingering(check), ...check.seen], (id) => check.told.has(id) || this.#pending.has(id));
    const news: News = { begun: [], ended: [], writes: new Map() };
    this.#begin(seen, check, news);
    this.#end(seen, check, news);
    repeatWorsened(seen, check, news);
    return news;
  }

  #begin(seen: Map<string, Sighting>, { told, unheard, nowMs }: Check, { begun, writes }: News): void {
    for (const [id, sighting] of seen) {
      const { checks = 0, needed = CHECKS.due, sinceMs = nowMs } = this.#pending.get(id) ?? {};
      const most = sighting.cover === 'pending' ? 1 : needed;
      const counts = { checks: Math.min(checks + 1, most), needed: unheard.length > 0 ? CHECKS.whileDown : needed };
      this.#pending.set(id, { ...sighting, ...counts, sinceMs });
    }
    for (const [id, pending] of this.#pending) {
      if (!seen.has(id)) pending.checks -= pending.needed === CHECKS.due ? ABSENCE_WEIGHT : 1;
      if (pending.checks <= 0 || (told.get(id)?.state ?? 'over') !== 'over') this.#pending.delete(id);
    }
    const present = [...this.#pending].filter(([id]) => seen.has(id));
    for (const [id, pending] of dueOf(present, ([, each]) => each.needed - each.checks)) {
      const { sinceMs, cover } = pending;
      const returns = Math.min((told.get(id)?.returns ?? -1) + 1, QUIET_MS.length - 1);
      const record: Told = {
        ...sightingSchema.parse(pending),
        state: 'open',
        sinceMs,
        atMs: nowMs,
        returns,
        isByRule: cover === 'told',
      };
      writes.set(id, record);
      if (!record.isByRule) begun.push({ ...record, id });
    }
  }

  #end(seen: Map<string, Sighting>, { told, unheard, nowMs }: Check, { ended, writes }: News): void {
    const isKnown = ({ part }: Told): boolean => (part === undefined ? unheard.length === 0 : !unheard.includes(part));
    const codes = new Set(seen.keys().map(codeIn));
    const absent = [...told].filter(([id, each]) => !seen.has(id) && each.state !== 'over' && isKnown(each));
    this.#absences = new Map(absent.map(([id]) => [id, (this.#absences.get(id) ?? 0) + 1]));
    const ageMs = ({ atMs }: Told): number => Math.abs(nowMs - atMs);
    // An unidentified problem may persist under another id, which is announced separately.
    const isReplaced = (id: string, { isUnidentified = false }: Told): boolean =>
      isUnidentified && codes.has(codeIn(id));
    const ready = absent.filter(
      ([id, each]) => each.state === 'open' || isReplaced(id, each) || ageMs(each) >= (QUIET_MS[each.returns] ?? 0),
    );
    for (const [id, record] of dueOf(ready, ([id]) => CHECKS.over - (this.#absences.get(id) ?? 0))) {
      const state = record.state === 'open' && record.returns > 0 ? 'absent' : 'over';
      const isSilent = record.isByRule || isReplaced(id, record);
      writes.set(id, isSilent ? undefined : { ...record, state, atMs: nowMs });
      if (state === 'over' && !isSilent) ended.push({ ...record, id });
    }
    for (const [id, record] of told) {
      if (writes.size >= WRITES_MAX) break;
      const sighting = seen.get(id);
      if (record.state === 'over') {
        if (!sighting && ageMs(record) >= REMEMBER_MS) writes.set(id, undefined);
      } else if (sighting && (record.state === 'absent' || sighting.part !== record.part))
        writes.set(id, { ...record, state: 'open', part: sighting.part, atMs: nowMs });
    }
  }
}

function repeatWorsened(seen: Map<string, Sighting>, { told, nowMs }: Check, { begun, writes }: News): void {
  for (const [id, record] of told) {
    const { worsenedMs = 0, ...sighting } = seen.get(id) ?? {};
    const isWorse = record.state === 'open' && worsenedMs > (record.worsenedMs ?? 0);
    if (!isWorse || Math.abs(nowMs - record.atMs) < DAY_MS) continue;
    const repeated = toldSchema.parse({ ...record, ...sighting, worsenedMs, atMs: nowMs });
    writes.set(id, repeated);
    // A notification's id derives from `sinceMs`, and must differ from that of the first one.
    begun.push({ ...repeated, id, sinceMs: worsenedMs });
  }
}

function lingering({ seen, told }: Check): Sighting[] {
  if (!seen.some(({ id }) => codeIn(id) === ENDS_TOGETHER)) return [];
  return [...told].flatMap(([id, record]) =>
    codeIn(id) === ENDS_TOGETHER && record.state === 'open' && !record.isUnidentified ? { ...record, id } : [],
  );
}

function dueOf<T>(items: T[], checksLeft: (item: T) => number): T[] {
  const isAnyDue = items.some((item) => checksLeft(item) <= 0);
  return items.filter((item) => isAnyDue && checksLeft(item) <= CHECKS.slack).slice(0, WRITES_MAX / 2);
}

/** Deduplicates the sightings by id, and applies PER_CODE_MAX to those that are not tracked yet. */
function limited(sightings: readonly Sighting[], isTracked: (id: string) => boolean): Map<string, Sighting> {
  const seen = new Map(sightings.map((each) => [each.id, each]));
  for (const [code, all] of Map.groupBy(seen.values(), ({ id }) => codeIn(id))) {
    const fresh = all.filter(({ id }) => !isTracked(id));
    const excess = fresh.slice(Math.max(0, PER_CODE_MAX - (all.length - fresh.length)));
    for (const { id } of excess) seen.delete(id);
    const example = excess.find(({ cover }) => cover === undefined);
    if (example === undefined) continue;
    const [id, more] = [`${code}/*`, `${excess.length} more like this: `];
    seen.set(id, { ...example, id, text: more + example.text, headline: more + example.headline });
  }
  return seen;
}
