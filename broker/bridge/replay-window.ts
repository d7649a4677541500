/** How long after SUBSCRIBE the remote broker may still be sending its retained messages. */
const WINDOW_MS = 30_000;

/**
 * Distinguishes the retained messages that a remote broker replays after SUBSCRIBE from new ones. MQTT flags both alike on a
 * bridge, and a sensor may repeat a value, so at most one repeated payload per topic and SUBSCRIBE counts as a replay.
 */
export class ReplayWindow {
  readonly #settled = new Set<string>();
  #untilMs = Number.NEGATIVE_INFINITY;
  #hasBacklog = false;

  /** Call on SUBSCRIBE. `hasBacklog`: the session was resumed, so queued messages may precede the replay. */
  open(nowMs: number, hasBacklog: boolean): void {
    this.#settled.clear();
    this.#untilMs = nowMs + WINDOW_MS;
    this.#hasBacklog = hasBacklog;
  }

  /** Whether a retained message is an old one, resent because of SUBSCRIBE. `isRepeat`: the same payload was received before. */
  isReplay(topic: string, isRepeat: boolean, nowMs: number): boolean {
    if (nowMs > this.#untilMs || this.#settled.has(topic)) return false;
    if (isRepeat || !this.#hasBacklog) this.#settled.add(topic);
    return isRepeat;
  }
}
