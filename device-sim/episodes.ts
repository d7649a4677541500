import type { Random } from '../core/random/index.ts';

/** A time in which something is so: a fault, or an event. In ms after the fleet's start: from fromMs until just before toMs. */
export interface Episode {
  fromMs: number;
  toMs: number;
}

/** The episodes of one kind on one device, in order, without end or with one. */
export type Episodes = Iterator<Episode, undefined>;

export interface EpisodeTimes {
  everyS?: number | undefined;
  atS?: number | undefined;
  durationS: number;
}

/** By chance every so often, with times between that are exponentially distributed; or once. */
export function* episodes({ everyS, atS, durationS }: EpisodeTimes, random: Random): Generator<Episode, undefined> {
  const durationMs = durationS * 1_000;
  if (atS !== undefined) yield { fromMs: atS * 1_000, toMs: atS * 1_000 + durationMs };
  if (everyS === undefined) return;
  for (let endMs = 0; ; ) {
    const fromMs = endMs - Math.log(1 - random.next()) * everyS * 1_000;
    endMs = fromMs + durationMs;
    yield { fromMs, toMs: endMs };
  }
}

/** Walks along episodes as time passes, which must not go back. */
export class EpisodeTrack {
  readonly #episodes: Episodes;
  #next: Episode | undefined;

  constructor(all: Episodes) {
    this.#episodes = all;
    this.#next = all.next().value;
  }

  /** The episode that holds now; undefined between them. The same object as long as it is the same episode. */
  at(elapsedMs: number): Episode | undefined {
    while (this.#next !== undefined && this.#next.toMs <= elapsedMs) this.#next = this.#episodes.next().value;
    return this.#next !== undefined && this.#next.fromMs <= elapsedMs ? this.#next : undefined;
  }
}
