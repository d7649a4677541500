import { type SharedValue, STATE, type StateChange, WAIT_MS_MAX } from '../../operations/state.ts';
import { RequestWindow } from '../request-window.ts';
import { retrying } from '../retry.ts';
import type { CallOptions } from '../types.ts';
import type { GatewaysCaller } from './caller.ts';

/** Each addition in flight needs a writer, and each writer leaves a receipt in the counter. */
const ADDITIONS_MAX = 48;
const WATCH_ATTEMPT_MS = WAIT_MS_MAX + 5_000;

type Options = CallOptions & { timeoutMs: number };

/** Reads, changes and watches users' maps, sets and counters. It stays with one gateway until that fails. */
export class SharedStateClient {
  readonly #caller: GatewaysCaller;
  readonly #additions: RequestWindow;
  /** The writers that have no addition in flight, and have never retried one; see gateway/features/state/counter.ts. */
  readonly #idle: { writer: string; sequence: number }[] = [];

  constructor(caller: GatewaysCaller) {
    this.#caller = caller;
    this.#additions = new RequestWindow(ADDITIONS_MAX, caller.deps.clock);
  }

  get(query: { name: string; key?: string | undefined }, options: Options): Promise<SharedValue> {
    return this.#caller.call(STATE.get, { query }, options);
  }

  change(name: string, change: StateChange, options: Options) {
    return this.#caller.call(STATE.change, { body: { name, change } }, options);
  }

  /** Counts once, however often and wherever it is retried. Resolves with the counter's new value. */
  add(name: string, amount: number, options: Options): Promise<number> {
    return this.#additions.run(options, async (_, timeoutMs) => {
      const id = this.#idle.pop() ?? { writer: crypto.getRandomValues(new Uint8Array(12)).toHex(), sequence: 1 };
      const change = { op: 'counter.add', amount, id } as const;
      const { counter = 0, isRetry } = await this.change(name, change, { ...options, timeoutMs });
      if (!isRetry) this.#idle.push({ ...id, sequence: id.sequence + 1 });
      return counter;
    });
  }

  /** Yields the value, and then the latest one after each change, through any outage. Ends when the signal aborts. */
  async *watch(name: string, signal: AbortSignal): AsyncGenerator<SharedValue, void> {
    const options = { signal, attemptMs: WATCH_ATTEMPT_MS, timeoutMs: WATCH_ATTEMPT_MS + 1_000 };
    for (let after: string | undefined; !signal.aborted;) {
      const next = () => this.#caller.call(STATE.get, { query: { name, after } }, options);
      const value = await retrying(this.#caller.deps, signal, next).catch((error) => {
        if (!signal.aborted) throw error;
      });
      if (value && value.version !== after) yield value;
      after = value?.version;
    }
  }
}
