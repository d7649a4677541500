import { Quotas, RecentPercentiles, RecentRefusals } from '../core/base/structures/index.ts';
import type { Clock } from '../core/base/time/index.ts';
import type { Finding } from '../core/protocol/status/finding.ts';
import { findingOf } from '../core/protocol/wording/problem-text.ts';

const US_PER_MS = 1_000;

/** Totals since process start. */
export class Counters {
  published = 0;
  delivered = 0;
  refused = 0;
  dropped = 0;
  replayed = 0;
  /** Abandoned sessions that made room for new ones, and the messages that were dropped with them. */
  readonly evicted = { sessions: 0, messages: 0 };
  /**
   * Counts of messages that the journal could not write. `unwatched`: dropped before a gateway read them for alerts and automations.
   * `undated`: their first arrival time, which is used to date a resend, was discarded to save memory.
   */
  readonly unwritten = { unwatched: 0, undated: 0 };
  readonly quotas = new Quotas();
  /** Recently refused clients, by account, or by address if they had not logged in. */
  readonly refusedClients: RecentRefusals<Finding>;
  /** Kept apart, since anybody can cause these, and could evict the others. */
  readonly unknownLogins: RecentRefusals<Finding>;
  readonly #commitsUs: RecentPercentiles;

  /** `windows`: the number of commit latency histograms; rotate() clears the oldest. */
  constructor(windows: number, clock: Clock) {
    this.refusedClients = new RecentRefusals(clock);
    this.unknownLogins = new RecentRefusals(clock);
    this.#commitsUs = new RecentPercentiles(windows);
  }

  /** Counts a refused login or upload. `account` is undefined unless the client has authenticated. */
  noteRefused(account: string | undefined, { code, message }: { code: string; message: string }): void {
    this.refused += 1;
    if (account !== undefined && (code === 'SESSIONS_EXHAUSTED' || code === 'CONNECTIONS_EXHAUSTED'))
      this.refusedClients.note(account, findingOf(code, { aspect: 'login', account }, { cause: message }));
  }

  committed(tookMs: number): void {
    this.#commitsUs.record(Math.max(1, tookMs * US_PER_MS));
  }

  /** p99 over all windows, ms; 0 when nothing was committed. */
  commitP99Ms(): number {
    return this.#commitsUs.percentile(99) / US_PER_MS;
  }

  rotate(): void {
    this.#commitsUs.rotate();
  }
}
