import type { Logger } from 'pino';
import type { ErrorCode } from '../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../core/base/time/index.ts';
import type { ClockNote } from './core/index.ts';
import type { GatewayProbes } from './probe/index.ts';

const REFUSALS_POLL_MS = 5_000;
/** Minimum interval between log lines for the same rejection; counters cover the rest. */
const REFUSAL_LOG_MS = 60_000;
/** Maximum sender and reason pairs tracked for log throttling. */
const REFUSALS_LOGGED_MAX = 1_000;

export interface ClockNotesOptions {
  log: Logger;
  clock: Clock;
  uncertaintyMsMax: number;
  probes: Pick<GatewayProbes, 'refusals'>;
}

export class ClockNotes {
  readonly #options: ClockNotesOptions;
  /** Time of the last log line, by sender and reason. */
  readonly #refusalsLogged = new Map<string, number>();
  #pollTimer: Timer | undefined;

  constructor(options: ClockNotesOptions) {
    this.#options = options;
  }

  start(): void {
    this.#pollTimer = repeat(this.#options.clock, REFUSALS_POLL_MS, () => this.#logRefusedProbes());
  }

  stop(): void {
    this.#pollTimer?.cancel();
  }

  tell(note: ClockNote): void {
    const { log, uncertaintyMsMax } = this.#options;
    switch (note.kind) {
      case 'synchronised':
        log.info(note, 'synchronized to mesh time');
        break;
      case 'averaged':
        log.info(note, 'compared the clocks to establish mesh time');
        break;
      case 'set':
        log.warn(note, 'mesh time was set');
        break;
      case 'refused':
        this.#logRefusal(note.from, note.reason, note);
        break;
      case 'disagreement':
        log.warn({ code: 'CLOCK_DISAGREEMENT' satisfies ErrorCode, ...note }, 'no majority of the clocks agrees');
        break;
      case 'uncertain':
        log.error(
          { code: 'CLOCK_UNCERTAIN' satisfies ErrorCode, ...note, uncertaintyMsMax },
          'clock uncertainty exceeds its limit',
        );
        break;
      case 'certain':
        log.info(note, 'clock uncertainty is within its limit again');
        break;
    }
  }

  #logRefusedProbes(): void {
    const { clock, probes } = this.#options;
    const sinceMs = clock.monotonicMs() - 2 * REFUSALS_POLL_MS;
    for (const { reason, address, claims, detail, count, lastMs } of probes.refusals()) {
      if (lastMs >= sinceMs) this.#logRefusal(address, reason, { reason, address, claims, detail, count });
    }
  }

  #logRefusal(from: string, reason: string, details: object): void {
    const { log, clock } = this.#options;
    const key = `${from} ${reason}`;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#refusalsLogged.get(key) ?? Number.NEGATIVE_INFINITY) < REFUSAL_LOG_MS) return;
    if (this.#refusalsLogged.size > REFUSALS_LOGGED_MAX) this.#refusalsLogged.clear();
    this.#refusalsLogged.set(key, nowMs);
    log.warn(
      { code: 'CLOCK_MESSAGE_REFUSED' satisfies ErrorCode, ...details },
      'rejected a clock sync message or probe',
    );
  }
}
