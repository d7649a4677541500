import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomic } from '../../core/files/index.ts';
import type { Placement } from '../../core/store-client/index.ts';
import type { Clock } from '../../core/time/index.ts';
import type { Schema } from './member.ts';
import type { PartSources } from './shared-measurement.ts';

/** How much a store is sure to have of its parts; the greater is asked first. */
export const COMPLETENESS = {
  /** A new disk: what came before is with the others. */
  new: 0,
  /** It was complete before it was started; what came while it was away is on its way. */
  restarted: 1,
  /** Compared with the others since its start. */
  compared: 2,
} as const;

const MARK = 'complete';
/** Gateways tell more often for as long as it is so. */
const BEHIND_MS = 15_000;

/** Whether this store has been repaired since its start, and ever; and which stores of its group are behind, as gateways say. */
export class Completeness {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #startedMs: number;
  #rank: number;
  /** Until when it holds, by name. */
  readonly #behind = new Map<string, number>();

  constructor(dataDir: string, clock: Clock) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
    this.#path = join(dataDir, MARK);
    this.#rank = existsSync(this.#path) ? COMPLETENESS.restarted : COMPLETENESS.new;
  }

  get uptimeMs(): number {
    return this.#clock.monotonicMs() - this.#startedMs;
  }

  get rank(): number {
    return this.#rank;
  }

  /** Whoever repairs it has found that it has all that the others have. */
  async note(): Promise<void> {
    await writeFileAtomic(this.#path, '');
    this.#rank = COMPLETENESS.compared;
  }

  get behind(): string[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#behind].flatMap(([name, untilMs]) => (untilMs > nowMs ? [name] : []));
  }

  noteBehind(names: readonly string[]): void {
    for (const name of names) this.#behind.set(name, this.#clock.monotonicMs() + BEHIND_MS);
  }
}

/** Stores that were started together differ by less. */
const TOGETHER_MS = 3_000;

/**
 * Whom to ask about each part: its owners, the one first that is likely to have most, and then the others. Owners that are new, as when a store
 * that was alone gets company, have what came since; the rest is with whoever had it before, until they are repaired.
 */
export function sourcesByPart(
  placement: Placement,
  schemas: ReadonlyMap<number, Schema>,
  isBehind: (member: number) => boolean,
): PartSources[] {
  const longestMs = Math.max(...[...schemas.values()].map(({ uptimeMs }) => uptimeMs));
  const rankOf = (member: number): number => schemas.get(member)?.completeness ?? COMPLETENESS.new;
  const scoreOf = (member: number): number => {
    // It lacks the newest readings, which are asked for most; a new one lacks all others.
    if (isBehind(member)) return Math.min(2 * rankOf(member), 2 * COMPLETENESS.restarted - 0.5);
    const isLate = (schemas.get(member)?.uptimeMs ?? 0) < longestMs - TOGETHER_MS;
    return 2 * rankOf(member) + Number(!isLate);
  };
  const isAnyOld = [...schemas.keys()].some((member) => rankOf(member) > COMPLETENESS.new);
  return placement.parts.map((part) => {
    const there = placement.preferenceOf(part).filter((member) => schemas.has(member));
    // Among equals the order of preference stays.
    const owners = there.filter((member) => placement.isOwner(member, part)).sort((a, b) => scoreOf(b) - scoreOf(a));
    const others = there.filter((member) => !placement.isOwner(member, part));
    const isUnited = isAnyOld && owners.every((member) => rankOf(member) === COMPLETENESS.new);
    return { order: [...owners, ...others], isUnited };
  });
}
