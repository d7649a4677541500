import type { Scope } from '../../../core/auth/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import { LINGER_MS } from './demand.ts';

const REFRESH_MS = 2_000;
/** A slow request is repeated only after this many times its duration. */
const PAUSE_FACTOR = 5;

interface Entry<Value> {
  value?: Value;
  dueMs: number;
  loading?: Promise<void> | undefined;
}

/** The latest response to a gateway request, for each scope and argument. A stream can read it without waiting; reading keeps it fresh. */
export class Polled<Value, Argument = void> {
  readonly #clock: Clock;
  readonly #read: (scope: Scope | undefined, argument: Argument) => Promise<Value>;
  readonly #entries = new Map<string, Entry<Value>>();

  constructor(clock: Clock, read: (scope: Scope | undefined, argument: Argument) => Promise<Value>) {
    [this.#clock, this.#read] = [clock, read];
  }

  /** Undefined until a request has succeeded. */
  latest(scope: Scope | undefined, argument: Argument): Value | undefined {
    return this.#entry(scope, argument).value;
  }

  /** Waits for a request if one is due. Rejects with its error, unless an earlier one has succeeded. */
  async load(scope: Scope | undefined, argument: Argument): Promise<void> {
    const entry = this.#entry(scope, argument);
    await entry.loading?.catch((error: unknown) => entry.value ?? Promise.reject(error));
  }

  #entry(scope: Scope | undefined, argument: Argument): Entry<Value> {
    const startMs = this.#clock.monotonicMs();
    for (const [key, { dueMs }] of this.#entries) if (startMs > dueMs + LINGER_MS) this.#entries.delete(key);
    const entry = this.#entries.getOrInsertComputed(
      JSON.stringify([scope, argument]),
      (): Entry<Value> => ({ dueMs: startMs }),
    );
    if (startMs < entry.dueMs) return entry;
    entry.dueMs = Number.POSITIVE_INFINITY;
    entry.loading = this.#read(scope, argument)
      .then((value) => void Object.assign(entry, { value }))
      .finally(() => {
        const nowMs = this.#clock.monotonicMs();
        entry.dueMs = nowMs + Math.max(REFRESH_MS, PAUSE_FACTOR * (nowMs - startMs));
      });
    entry.loading.catch(() => {});
    return entry;
  }
}
