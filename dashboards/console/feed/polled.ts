import type { Scope } from '../../../core/auth/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import { Lingering, READY_TIMEOUT_MS } from './demand.ts';

const PAUSE_MS = { least: 1_000, most: 10_000 };
/** A slow request is repeated only after this many times its duration, which limits an open page's share of the gateway's CPU. */
const PAUSE_FACTOR = 20;
/** Enough for the event streams, and as many pages that poll. */
const ENTRIES_MAX = 256;

export interface Answer<Value> {
  /** Undefined until a request has succeeded. */
  value?: Value;
  /** The last request failed, so `value` may be of any age. */
  isStale?: boolean;
}

interface Entry<Value> extends Answer<Value> {
  dueMs: number;
  loading?: Promise<void> | undefined;
}

/** The latest response to a gateway request, for each scope and argument. A stream can read it without waiting; reading keeps it fresh. */
export class Polled<Value, Argument = void> {
  readonly #clock: Clock;
  readonly #read: (scope: Scope | undefined, argument: Argument) => Promise<Value>;
  readonly #entries: Lingering<Entry<Value>>;

  constructor(clock: Clock, read: (scope: Scope | undefined, argument: Argument) => Promise<Value>) {
    [this.#clock, this.#read, this.#entries] = [clock, read, new Lingering(clock, ENTRIES_MAX)];
  }

  latest(scope: Scope | undefined, argument: Argument): Answer<Value> {
    const entry = this.#entry(scope, argument);
    if (this.#clock.monotonicMs() >= entry.dueMs) this.#request(entry, scope, argument).catch(() => {});
    return entry;
  }

  /** Asks the gateway now. If an earlier request has succeeded, it waits only briefly and never rejects. */
  async load(scope: Scope | undefined, argument: Argument): Promise<void> {
    const entry = this.#entry(scope, argument);
    const loading = this.#request(entry, scope, argument);
    if (entry.value === undefined) await loading;
    else await waitAtMost(this.#clock, READY_TIMEOUT_MS, loading).catch(() => {});
  }

  #entry(scope: Scope | undefined, argument: Argument): Entry<Value> {
    return this.#entries.use(JSON.stringify([scope, argument]), () => ({ dueMs: Number.NEGATIVE_INFINITY }));
  }

  #request(entry: Entry<Value>, scope: Scope | undefined, argument: Argument): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    const end = (answer: Answer<Value>): void => {
      const nowMs = this.#clock.monotonicMs();
      const pauseMs = answer.isStale ? 0 : Math.min(PAUSE_FACTOR * (nowMs - startMs), PAUSE_MS.most);
      Object.assign(entry, answer, { loading: undefined, dueMs: nowMs + Math.max(PAUSE_MS.least, pauseMs) });
    };
    entry.loading ??= this.#read(scope, argument).then(
      (value) => end({ value, isStale: false }),
      (error: unknown) => {
        end({ isStale: true });
        throw error;
      },
    );
    return entry.loading;
  }
}
