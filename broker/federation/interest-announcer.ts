import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { type Clock, MINUTE_MS, type Timer } from '../../core/base/time/index.ts';
import { FilterCover, type InterestFrame, OwnInterest } from './interest/index.ts';
import type { FederationPort } from './port.ts';

export interface InterestAnnouncerOptions {
  port: FederationPort;
  boot: string;
  clock: Clock;
  flood: (frames: readonly InterestFrame[]) => void;
  onChanged: (version: number, hash: string) => void;
  reachable: () => readonly string[];
}

/** Changes within this time are batched. */
const DELAY_MS = 1;
/** Filters with wildcards never linger, since they could draw much traffic that nobody reads. */
const LINGER = { msMax: 30 * MINUTE_MS, filtersMax: 10_000 };

const appliedSchema = z.object({ boot: z.string(), version: z.int() });

interface Waiter {
  version: number;
  resolve: (isSettled: boolean) => void;
  timer: Timer;
}

/** Encodes the acknowledgement that a version of another broker's subscription filters has been applied here. */
export function encodeApplied(boot: string, version: number): Buffer {
  return Buffer.from(JSON.stringify({ boot, version }));
}

/** Announces this broker's subscription filters and tracks which brokers have applied them. */
export class InterestAnnouncer {
  readonly #options: InterestAnnouncerOptions;
  readonly #cover = new FilterCover();
  readonly #own: OwnInterest;
  readonly #applied = new Map<string, number>();
  readonly #waiters = new Set<Waiter>();
  readonly #lingering = new Set<string>();
  #timer: Timer | undefined;
  #lingerTimer: Timer | undefined;
  #isStopped = false;
  #unsubscribe: () => void = () => {};

  constructor(options: InterestAnnouncerOptions) {
    this.#options = options;
    this.#own = new OwnInterest({ node: options.port.brokerId, boot: options.boot });
  }

  start(): void {
    const { port } = this.#options;
    for (const filter of port.localFilters()) this.#cover.add(filter);
    this.#unsubscribe = port.onLocalFilter((filter, isWanted) => this.#change(filter, isWanted));
    this.#announce();
  }

  /** Keeps a filter announced after its subscribers have left, within the limits of LINGER. */
  linger(filter: string): void {
    if (this.#isStopped) return;
    if (this.#lingering.has(filter) || this.#lingering.size >= LINGER.filtersMax || /^\$|[+#]/.test(filter)) return;
    this.#lingering.add(filter);
    this.#change(filter, true);
    this.#lingerTimer ??= this.#options.clock.setTimer(LINGER.msMax, () => {
      this.#lingerTimer = undefined;
      for (const each of this.#lingering) this.#change(each, false);
      this.#lingering.clear();
    });
  }

  #change(filter: string, isWanted: boolean): void {
    if (isWanted) this.#cover.add(filter);
    else this.#cover.remove(filter);
    if (this.#cover.hasChanges) this.#timer ??= this.#options.clock.setTimer(DELAY_MS, () => this.#announce());
  }

  stop(): void {
    this.#isStopped = true;
    this.#unsubscribe();
    this.#timer?.cancel();
    this.#lingerTimer?.cancel();
    for (const waiter of [...this.#waiters]) this.#finish(waiter, false);
  }

  snapshot(): InterestFrame[] {
    return this.#own.snapshot();
  }

  onApplied(from: string, body: Buffer): void {
    const applied = appliedSchema.safeParse(tryParseJson(body));
    if (!applied.success || applied.data.boot !== this.#options.boot) return;
    this.#applied.set(from, Math.max(this.#applied.get(from) ?? 0, applied.data.version));
    this.#check();
  }

  /** Forgets the filter versions acknowledged by the brokers that `left`. They acknowledge again when they return. */
  onReachable(left: readonly string[]): void {
    for (const node of left) this.#applied.delete(node);
    this.#check();
  }

  /** Resolves true once every reachable broker has applied the current filters, or false on timeout. */
  settled(timeoutMs: number): Promise<boolean> {
    const version = this.#own.version + (this.#timer === undefined ? 0 : 1);
    if (this.#isSettled(version)) return Promise.resolve(true);
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(timeoutMs, () => this.#finish(waiter, false));
      const waiter: Waiter = { version, resolve, timer };
      this.#waiters.add(waiter);
    });
  }

  lagOf(node: string): number {
    return this.#own.version - (this.#applied.get(node) ?? 0);
  }

  #announce(): void {
    this.#timer = undefined;
    const { flood, onChanged } = this.#options;
    const frames = this.#own.update(this.#cover.takeChanges());
    flood(frames);
    onChanged(this.#own.version, this.#own.hash);
    // If already announced filters cover all the changes, there is no new version to wait for.
    for (const waiter of this.#waiters) waiter.version = Math.min(waiter.version, this.#own.version);
    this.#check();
  }

  #check(): void {
    for (const waiter of [...this.#waiters]) if (this.#isSettled(waiter.version)) this.#finish(waiter, true);
  }

  #isSettled(version: number): boolean {
    return this.#options.reachable().every((node) => (this.#applied.get(node) ?? 0) >= version);
  }

  #finish(waiter: Waiter, isSettled: boolean): void {
    if (!this.#waiters.delete(waiter)) return;
    waiter.timer.cancel();
    waiter.resolve(isSettled);
  }
}
