import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import type { GatewayStatus } from '../../../core/protocol/index.ts';
import type { StoreReader } from './store.ts';

const POLL_MS = 2_000;
const STATUS_TIMEOUT_MS = 1_500;

interface PollerEvents {
  /** `status` is undefined if the gateway sent no valid one. */
  gateway(id: string, status: GatewayStatus | undefined): void;
  store(up: boolean, roundTripMs: number | null): void;
  storeDamage(problems: string[]): void;
}

interface PollerOptions {
  clock: Clock;
  gateways: readonly { id: string; http: string }[];
  store: Pick<StoreReader, 'ping' | 'damage'>;
  password: string;
  events: PollerEvents;
}

/** Polls every gateway's status and pings the store. A status costs each gateway a request to every broker. */
export class Poller {
  readonly #options: PollerOptions;
  readonly #aborter = new AbortController();
  #latest = { startMs: Number.NEGATIVE_INFINITY, done: Promise.resolve() };

  constructor(options: PollerOptions) {
    this.#options = options;
  }

  follow(): Timer {
    return repeat(this.#options.clock, POLL_MS, () => this.refresh(0));
  }

  /** Polls unless the latest poll is younger than `ageMsMax`, and resolves when its results are in. */
  refresh(ageMsMax = POLL_MS): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#latest.startMs >= ageMsMax) this.#latest = { startMs: nowMs, done: this.#poll() };
    return this.#latest.done;
  }

  stop(): void {
    this.#aborter.abort();
  }

  async #poll(): Promise<void> {
    await Promise.all([
      this.#pollStore(),
      this.#pollDamage(),
      ...this.#options.gateways.map((gateway) => this.#pollGateway(gateway)),
    ]);
  }

  async #pollStore(): Promise<void> {
    const { clock, store, events } = this.#options;
    const startMs = clock.monotonicMs();
    const up = await store.ping(this.#aborter.signal);
    if (!this.#aborter.signal.aborted) events.store(up, up ? clock.monotonicMs() - startMs : null);
  }

  async #pollDamage(): Promise<void> {
    const problems = await this.#options.store.damage(this.#aborter.signal);
    if (!this.#aborter.signal.aborted) this.#options.events.storeDamage(problems);
  }

  async #pollGateway({ id, http }: { id: string; http: string }): Promise<void> {
    const account = { username: 'console', password: this.#options.password, gateways: [{ http }] };
    const limits = { timeoutMs: STATUS_TIMEOUT_MS, signal: this.#aborter.signal };
    const status = await callGateways(account, GATEWAY.status, limits).catch(() => undefined);
    if (!this.#aborter.signal.aborted) this.#options.events.gateway(id, status);
  }
}
