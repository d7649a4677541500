import type { AlertNotification } from '../../../../core/protocol/index.ts';

/*
 * ntfy.sh accepts 250 messages a day from one IP address, whatever their topics (https://docs.ntfy.sh/publish/#limitations). So all of a
 * site's reminders share one token bucket, which allows 50 + 96 in any 24 hours and leaves 104 for new alarms.
 * The emptier the bucket, the longer each alert must wait between its reminders, so tokens go to those that have waited longest.
 */
const TOKENS_MAX = 50;
const REFILL_MS = 900_000;
/** Reminders keep their rule's interval while more tokens than this are left. At half as many, an alert waits about `GAP_MS`. */
const RESERVE = 30;
const GAP_MS = 3_600_000;
/** An alert's first reminders may use the reserve without waiting, so that a neglected alert does not slow a new one. */
const PROMPT_REMINDERS = 5;
const ALERTS_MAX = 10_000;

/** Decides which reminders go to a service with a daily quota. Uses wall time, since the bucket outlives a restart or a change of leader. */
export class ReminderBudget {
  readonly #savedFullAtMs: () => number | undefined;
  /** The last reminder of each alert and target, oldest first. */
  readonly #sent = new Map<string, { id: string; atMs: number }>();
  #fullAtMs = 0;

  constructor(savedFullAtMs: () => number | undefined) {
    this.#savedFullAtMs = savedFullAtMs;
  }

  /** When the bucket will be full, for the caller to save; undefined if it is. A backward clock step at worst empties it. */
  fullAtMs(nowMs: number): number | undefined {
    this.#fullAtMs = Math.min(Math.max(this.#fullAtMs, this.#savedFullAtMs() ?? 0), nowMs + TOKENS_MAX * REFILL_MS);
    return this.#fullAtMs > nowMs ? this.#fullAtMs : undefined;
  }

  /** Whether to send a notification. Only a reminder takes a token, and not if it also escalates or is a retry. */
  admits(target: string, sent: AlertNotification, nowMs: number): boolean {
    const key = JSON.stringify([target, sent.rule, sent.device, sent.metric, sent.isMissing]);
    const last = this.#sent.get(key);
    if (!sent.reminder || sent.escalatedTo || last?.id === sent.id) return true;
    const fullAtMs = (this.fullAtMs(nowMs) ?? nowMs) + REFILL_MS;
    const left = TOKENS_MAX - (fullAtMs - nowMs) / REFILL_MS;
    const gapMs = sent.reminder > PROMPT_REMINDERS ? GAP_MS * (RESERVE / left - 1) : 0;
    if (left < 0 || (last && Math.abs(nowMs - last.atMs) < gapMs)) return false;
    this.#fullAtMs = fullAtMs;
    this.#sent.delete(last || this.#sent.size < ALERTS_MAX ? key : this.#sent.keys().next().value!);
    this.#sent.set(key, { id: sent.id, atMs: nowMs });
    return true;
  }
}
