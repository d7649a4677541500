import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { writeFileAtomic } from '../../core/base/files/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { Placement } from '../../core/clients/store-client/index.ts';
import type { Schema } from './member.ts';
import type { PartSources } from './shared-measurement.ts';

/** How complete a store's data is known to be; higher ranks are queried first. */
export const COMPLETENESS = {
  /** A new disk: only the other stores have the earlier data. */
  new: 0,
  /** The store was complete before it restarted, but may lack the writes that it missed while down. */
  restarted: 1,
  /** Compared with the other stores since startup. */
  compared: 2,
} as const;

const MARK = 'complete';
/** A gateway's report that a store lacks readings expires after this long; gateways repeat it more often while it is true. */
const BEHIND_MS = 15_000;

/** Tracks whether this store has been repaired (since startup, or ever), and which group members the gateways report as behind. */
export class Completeness {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #startedMs: number;
  #rank: number;
  /** When each report that a member lacks readings expires, by member name. */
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

  /**
   * The group's members when this store was last compared without a loss; undefined if that is not recorded. One that joined later may
   * have copied its history from the damaged files.
   */
  async witnesses(): Promise<string[] | undefined> {
    return tryParseJson(await readFile(this.#path, 'utf8').catch(() => ''), z.array(z.string()));
  }

  /** Records that repair found this store to have all of the others' data. By default, the witnesses stay the same. */
  async note(witnesses?: readonly string[]): Promise<void> {
    await writeFileAtomic(this.#path, JSON.stringify(witnesses ?? (await this.witnesses())) ?? '');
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

/** Stores whose uptimes differ by less count as started together. */
const TOGETHER_MS = 3_000;

/**
 * Orders the members to query for each partition: its owners, most complete first, then the rest. If all owners are new, as when
 * a single store becomes a group, older data is still on other members until repair, so all are queried.
 */
export function sourcesByPart(
  placement: Placement,
  schemas: ReadonlyMap<number, Schema>,
  isBehind: (member: number) => boolean,
): PartSources[] {
  const longestMs = Math.max(...[...schemas.values()].map(({ uptimeMs }) => uptimeMs));
  const rankOf = (member: number): number => schemas.get(member)?.completeness ?? COMPLETENESS.new;
  const scoreOf = (member: number): number => {
    // A member reported as lacking the newest, most queried readings ranks lower, but still above one with a new disk.
    if (isBehind(member)) return Math.min(2 * rankOf(member), 2 * COMPLETENESS.restarted - 0.5);
    const isLate = (schemas.get(member)?.uptimeMs ?? 0) < longestMs - TOGETHER_MS;
    return 2 * rankOf(member) + Number(!isLate);
  };
  const isAnyOld = [...schemas.keys()].some((member) => rankOf(member) > COMPLETENESS.new);
  return placement.parts.map((part) => {
    const there = placement.preferenceOf(part).filter((member) => schemas.has(member));
    // The sort is stable, so ties keep the preference order.
    const owners = there.filter((member) => placement.isOwner(member, part)).sort((a, b) => scoreOf(b) - scoreOf(a));
    const others = there.filter((member) => !placement.isOwner(member, part));
    const isUnited = isAnyOld && owners.every((member) => rankOf(member) === COMPLETENESS.new);
    return { order: [...owners, ...others], isUnited };
  });
}
