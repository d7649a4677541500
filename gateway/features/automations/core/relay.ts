const RETRY_MS = { first: 2_000, max: 60_000 };
/** A switch is faulty after this many retries, and healthy again once it has agreed for `calmMs`. */
const FAULT = { retries: 2, calmMs: 10_000 };
/** Allows for the error of converting a report's receive time. */
const SLACK_MS = 50;

export interface Report {
  isOn: boolean | undefined;
  atMs: number;
  isOffline?: boolean;
}

/**
 * Decides when to send a switch its command: at once, then with backoff until it reports that state. After that it is repeated
 * every `repeatMs`, which restarts the device's own timer, and corrects a device that rebooted without reporting it.
 */
export class Relay {
  readonly isOn: boolean;
  /** The switch has confirmed the command, or has long reported its state. */
  isSettled = false;
  /** Undefined until there is evidence either way. */
  isFaulty: boolean | undefined;
  readonly #sinceMs: number;
  readonly #repeatMs: number;
  #sentMs = Number.NEGATIVE_INFINITY;
  #heardMs = Number.NEGATIVE_INFINITY;
  #differedMs: number;
  #sends = 0;
  #misses = 0;

  constructor(isOn: boolean, nowMs: number, repeatMs: number) {
    this.isOn = isOn;
    this.#repeatMs = repeatMs;
    this.#sinceMs = nowMs;
    this.#differedMs = nowMs;
  }

  /** Returns whether to send the command now. */
  poll(report: Report | undefined, nowMs: number): boolean {
    const agrees = report?.isOn === this.isOn;
    // An older report may hide a change whose report was lost. It is no fault either: some devices report only changes.
    const isConfirmed = agrees && this.#sends > 0 && report.atMs >= this.#sinceMs - SLACK_MS;
    if (!agrees) this.#differedMs = nowMs;
    const isCalm = nowMs - this.#differedMs >= FAULT.calmMs;
    this.isSettled = isConfirmed || isCalm;
    if (isCalm) [this.isFaulty, this.#misses] = [false, 0];
    // Obeying at once clears a fault from before a restart or failover.
    if (isConfirmed && this.#misses === 0) this.isFaulty ??= false;
    const exponent = agrees ? this.#sends - 1 : this.#misses;
    const waitMs = isConfirmed
      ? this.#repeatMs
      : Math.min(this.#repeatMs, RETRY_MS.max, RETRY_MS.first * 2 ** exponent);
    // A switch that reports after a silence has probably reconnected, and need not wait for the backoff.
    const isBack = !agrees && report !== undefined && report.atMs - this.#heardMs > FAULT.calmMs;
    this.#heardMs = report?.atMs ?? this.#heardMs;
    if (nowMs - this.#sentMs < (isBack ? RETRY_MS.first : waitMs)) return false;
    if (!agrees && this.#sends > 0 && ++this.#misses >= FAULT.retries) this.isFaulty = true;
    this.#sends++;
    this.#sentMs = nowMs;
    return true;
  }
}
