import { COARSE_GRID_MS } from '../../../../core/base/time/index.ts';
import type { Message, NodeId } from '../raft/index.ts';

/** The election timeout is kept at this multiple of the expected gap between messages from a healthy peer. */
const SILENCES_PER_ELECTION = 3;
const STRETCH_MAX = 20;
/** Half-life with which a measured gap between a peer's messages decays. */
const HALF_LIFE_MS = 5_000;
/** Messages that count as heartbeats between a leader and its followers. */
const HEARTBEAT_TYPES = new Set<Message['type']>(['MsgHeartbeat', 'MsgApp', 'MsgHeartbeatResp', 'MsgAppResp']);

/** The Raft tick length while a leader is known. The resulting 2 s election timeout outlasts a full garbage collection under load. */
export const STEADY_TICK_MS = 200;
/**
 * The shortest heartbeat interval whose ticks run as one batch. An interval from this up to COARSE_GRID_MS (500 ms) is lengthened to
 * COARSE_GRID_MS, so that the batch shares a wakeup with other timers.
 */
const BATCHED_MS_MIN = 400;
/**
 * The time that one batch of ticks counts towards the 2 s election timeout, although batches are 500 ms apart. If a heartbeat arrives just
 * before a batch, the fourth batch runs only 1.5 s later, so four batches must count as less than 2 s.
 */
const BATCH_COUNTS_MS = 480;

export interface Tick {
  lengthMs: number;
  /** How far this tick advances Raft's election timer, in ticks. It may be a fraction. */
  electionTicks: number;
  /** If set, this many ticks run together after `lengthMs`, and each advances the election timer by `electionTicks`. */
  batch?: number;
}

/**
 * Adapts the tick length, and so the election timeout, to a slow network, disk or event loop, by measuring gaps between messages
 * from live peers. A follower measures its leader and lengthens its ticks. A leader measures each follower, because it steps down
 * if no quorum responds within an election timeout. It must keep sending heartbeats, so its ticks keep their length but count for
 * less of that timeout.
 *
 * The second longest recent gap decides. A repeatedly blocked event loop produces many gaps close to its longest, whereas the
 * longest alone may be a one-off and would delay detecting a dead leader. Gaps are measured in tick time, so stalls of this
 * process do not count.
 *
 * While a leader is known, ticks are longer by `slackMs`, so that a sudden stall causes no election and an idle group uses little
 * CPU. At the default length, the ticks of one heartbeat also share a wakeup with the process's other periodic work. Elections run
 * at the short tick.
 */
export class Pace {
  readonly #tickMs: number;
  readonly #electionMs: number;
  readonly #slackMs: number;
  readonly #heartbeatSlackMs: number;
  readonly #batch: number | undefined;
  #term = 0;
  /** When each peer was last heard in this term, measured in elapsed tick lengths so that stalls of this process do not count. */
  readonly #heardAtMs = new Map<NodeId, number>();
  #countedMs = 0;
  #tick = { startMs: 0, lengthMs: 0 };
  /** The two longest recent gaps between a peer's messages. Both decay with HALF_LIFE_MS. */
  #longestMs = 0;
  #secondMs = 0;
  #fadedMs = 0;

  constructor(tickMs: number, electionTicks: number, { slackMs = 0, heartbeatTicks = 1 } = {}) {
    this.#slackMs = slackMs;
    const heartbeatMs = (tickMs + slackMs) * heartbeatTicks;
    const isBatched = slackMs > 0 && heartbeatMs >= BATCHED_MS_MIN && heartbeatMs <= COARSE_GRID_MS;
    this.#batch = isBatched ? heartbeatTicks : undefined;
    this.#heartbeatSlackMs = (isBatched ? COARSE_GRID_MS : heartbeatMs) - tickMs * heartbeatTicks;
    this.#tickMs = tickMs;
    this.#electionMs = tickMs * electionTicks;
  }

  /** Records a received message. Messages from an older term are ignored: their sender is a stale leader or follower. */
  heard({ type, term, from }: Pick<Message, 'type' | 'term' | 'from'>, ownTerm: number, nowMs: number): void {
    if (!HEARTBEAT_TYPES.has(type) || term < ownTerm) return;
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
    const batch = this.#batch;
    if (hasLeader && batch !== undefined) {
      this.#tick = { startMs: nowMs, lengthMs: COARSE_GRID_MS };
      return { lengthMs: COARSE_GRID_MS, electionTicks: BATCH_COUNTS_MS / batch / stretchedMs, batch };
    }
    const lengthMs = isLeader ? this.#tickMs + slackMs : stretchedMs;
    this.#tick = { startMs: nowMs, lengthMs };
    return { lengthMs, electionTicks: lengthMs / stretchedMs };
  }

  /** Elapsed time for measuring message gaps. A late tick counts only its nominal length, so stalls of this process are excluded. */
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
