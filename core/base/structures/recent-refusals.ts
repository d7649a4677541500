const NAMES_MAX = 10;
/** How long a refusal stays in the report. It exceeds an hour, so that a sensor that retries hourly is reported continuously. */
const REPORTED_MS = 75 * 60_000;

/**
 * The devices or clients most recently refused at a limit. `lattice status` reports each as a problem until it is admitted, or has not been
 * refused for REPORTED_MS.
 */
export class RecentRefusals<Problem extends { code: string }> {
  readonly #clock: { monotonicMs(): number };
  readonly #refused = new Map<string, { problem: Problem; name: string; atMs: number }>();

  constructor(clock: { monotonicMs(): number }) {
    this.#clock = clock;
  }

  note(name: string, problem: Problem): void {
    this.#refused.set(name, { problem, name, atMs: this.#clock.monotonicMs() });
    if (this.#refused.size > NAMES_MAX) this.#refused.delete(this.#refused.keys().next().value as string);
  }

  /** Call when a device or client passes the limit check whose error code is `code`. Forgets its earlier refusal with that code, if any. */
  admitted(name: string, code: string): void {
    if (this.#refused.get(name)?.problem.code === code) this.#refused.delete(name);
  }

  problems(isAdmitted?: (name: string) => boolean): Problem[] {
    for (const { name, atMs } of this.#refused.values())
      if (this.#clock.monotonicMs() - atMs > REPORTED_MS || isAdmitted?.(name)) this.#refused.delete(name);
    return Array.from(this.#refused.values(), ({ problem }) => problem);
  }
}
