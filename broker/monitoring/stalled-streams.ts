import { duration } from '../../core/base/command/output.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { BrokerHealth, StreamState } from '../../core/protocol/index.ts';
import { findingOf } from '../../core/protocol/wording/problem-text.ts';

/** Twice as long as a destination holds a stream back for a slow subscriber. */
const STALL_MS = 60_000;

/** Detects the effect of any fault between two linked brokers: a reachable one does not accept its backlog. */
export class StalledStreams {
  readonly #clock: Clock;
  /** For each reachable destination with a backlog: its position in the journal, and since when it has been there. */
  #waiting = new Map<string, { position: number; sinceMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it every few seconds. `end` is the journal's next position. */
  problems(streams: readonly StreamState[], end: number): NonNullable<BrokerHealth['problems']> {
    const [before, nowMs] = [this.#waiting, this.#clock.monotonicMs()];
    this.#waiting = new Map();
    return streams.flatMap(({ to, isReachable, backlogMessages }) => {
      if (!isReachable || backlogMessages === 0) return [];
      const [position, known] = [end - backlogMessages, before.get(to)];
      const sinceMs = known?.position === position ? known.sinceMs : nowMs;
      this.#waiting.set(to, { position, sinceMs });
      return nowMs - sinceMs < STALL_MS ? [] : [findingOf('LINK_STALLED', {}, { to, age: duration(nowMs - sinceMs) })];
    });
  }
}
