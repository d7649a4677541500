import type { Random } from '../core/base/random/index.ts';

/** The period [fromMs, toMs) of a fault or event, in ms after the fleet's start. */
export interface Episode {
  fromMs: number;
  toMs: number;
}

/** One device's episodes of one kind, in order; possibly infinite. */
export type Episodes = Iterator<Episode, undefined>;

export interface EpisodeTimes {
  everyS?: number | undefined;
  atS?: number | undefined;
  durationS: number;
}

/** Yields one episode at `atS`, or recurring ones with exponentially distributed gaps. */
export function* episodes({ everyS, atS, durationS }: EpisodeTimes, random: Random): Generator<Episode, undefined> {
  const durationMs = durationS * 1_000;
  if (atS !== undefined) yield { fromMs: atS * 1_000, toMs: atS * 1_000 + durationMs };
  if (everyS === undefined) return;
  for (let endMs = 0; ;) {
    const fromMs = endMs - Math.log(1 - random.next()) * everyS * 1_000;
    endMs = fromMs + durationMs;
    yield { fromMs, toMs: endMs };
  }
}

/**
 * Yields a radio link's bursts of lost readings. A burst follows a delivered reading with probability `chance`, and loses n or more
 * readings with probability n^-tail (Pareto). A two-state Gilbert model has no such tail: fitted to the short gaps, it lacks the long ones.
 */
export function* bursts(
  { chance, tail }: { chance: number; tail: number },
  intervalMs: number,
  random: Random,
): Generator<Episode, undefined> {
  for (let end = 0; ;) {
    const start = end + 1 + Math.floor(Math.log1p(-random.next()) / Math.log1p(-chance));
    end = start + Math.floor((1 - random.next()) ** (-1 / tail));
    yield { fromMs: start * intervalMs, toMs: end * intervalMs };
  }
}

/** Steps through episodes; time must not go backwards. */
export class EpisodeTrack {
  readonly #episodes: Episodes;
  #next: Episode | undefined;

  constructor(all: Episodes) {
    this.#episodes = all;
    this.#next = all.next().value;
  }

  /** The current episode, if any. Its identity is stable while it lasts. */
  at(elapsedMs: number): Episode | undefined {
    while (this.#next !== undefined && this.#next.toMs <= elapsedMs) this.#next = this.#episodes.next().value;
    return this.#next !== undefined && this.#next.fromMs <= elapsedMs ? this.#next : undefined;
  }
}
