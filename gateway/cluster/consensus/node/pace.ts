import type { Message, NodeId } from '../raft/index.ts';

/** The election time-out is kept at this many times the silence that is to be expected of others that live. */
const SILENCES_PER_ELECTION = 3;
const STRETCH_MAX = 20;
/** A silence counts half after so long, a quarter after twice as long, and so on. */
const HALF_LIFE_MS = 5_000;
/** By these a leader and its followers hear of each other. */
const SIGNS_OF_LIFE = new Set<Message['type']>(['MsgHeartbeat', 'MsgApp', 'MsgHeartbeatResp', 'MsgAppResp']);

/** A gateway's tick while a leader is known. The 2 s election timeout outlasts a full garbage collection on a saturated machine. */
export const STEADY_TICK_MS = 200;

export interface Tick {
  lengthMs: number;
  /** For how many ticks of the election time-out it counts: 1 or less. */
  electionTicks: number;
}

/**
 * How long a tick is. Time-outs are counted in ticks, so that a network, a disk or an event loop that is slow gets elections that are as
 * patient: a member measures how long others were silent though they lived. A follower listens to its leader, and stretches its ticks. A
 * leader listens to each follower, since it steps down when no quorum answers for an election time-out. It has to be heard itself, so its
 * ticks keep their length, and each counts for less of that time-out.
 *
 * The second longest silence of the last seconds decides. A member whose event loop is blocked again and again has many that are nearly
 * as long as its longest; the longest alone may be a single hiccup, and with elections that wait for three such a leader that is dead
 * would be missed late. A silence is measured in the time that was counted: while this process was itself held up it heard nobody, and
 * no tick went by either.
 *
 * While a leader is known, ticks are longer by `slackMs`, so that a sudden stall causes no election and an idle group uses little CPU.
 * Elections run at the short tick.
 */
export class Pace {
  readonly #tickMs: number;
  readonly #electionMs: number;
  readonly #slackMs: number;
  readonly #heartbeatSlackMs: number;
  #term = 0;
  /** When each was last heard in this term, of the time that was counted. */
  readonly #heardAtMs = new Map<NodeId, number>();
  #countedMs = 0;
  /** The tick under way. */
  #tick = { startMs: 0, lengthMs: 0 };
  /** As long as they count now. */
  #longestMs = 0;
  #secondMs = 0;
  #fadedMs = 0;

  constructor(tickMs: number, electionTicks: number, { slackMs = 0, heartbeatTicks = 1 } = {}) {
    this.#slackMs = slackMs;
    this.#heartbeatSlackMs = slackMs * heartbeatTicks;
    this.#tickMs = tickMs;
    this.#electionMs = tickMs * electionTicks;
  }

  /** A message has come. One of a term that is over says nothing: its sender was replaced and does not know it yet. */
  heard({ type, term, from }: Pick<Message, 'type' | 'term' | 'from'>, ownTerm: number, nowMs: number): void {
    if (!SIGNS_OF_LIFE.has(type) || term < ownTerm) return;
    if (term !== this.#term) {
      this.#term = term;
      this.#heardAtMs.clear();
    }
    const atMs = this.#countedUntil(nowMs);
    const lastMs = this.#heardAtMs.get(from);
    if (lastMs !== undefined) this.#note(atMs - lastMs - this.#heartbeatSlackMs, nowMs);
    this.#heardAtMs.set(from, atMs);
  }

  beginTick(isLeader: boolean, nowMs: number, hasLeader = true): Tick {
    this.#countedMs = this.#countedUntil(nowMs);
    const stretch = Math.min(STRETCH_MAX, Math.max(1, (SILENCES_PER_ELECTION * this.#secondMs) / this.#electionMs));
    const slackMs = hasLeader ? this.#slackMs : 0;
    const stretchedMs = this.#tickMs * stretch + slackMs;
    const lengthMs = isLeader ? this.#tickMs + slackMs : stretchedMs;
    this.#tick = { startMs: nowMs, lengthMs };
    return { lengthMs, electionTicks: lengthMs / stretchedMs };
  }

  /** A tick counts for its length, however late it ends. */
  #countedUntil(nowMs: number): number {
    return this.#countedMs + Math.min(this.#tick.lengthMs, nowMs - this.#tick.startMs);
  }

  #note(silenceMs: number, nowMs: number): void {
    const part = 0.5 ** ((nowMs - this.#fadedMs) / HALF_LIFE_MS);
    this.#fadedMs = nowMs;
    const longestMs = this.#longestMs * part;
    this.#secondMs = Math.max(this.#secondMs * part, Math.min(longestMs, silenceMs));
    this.#longestMs = Math.max(longestMs, silenceMs);
  }
}
