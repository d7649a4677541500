import { type Clock, delay } from '../../../core/base/time/index.ts';
import { HttpClient } from '../../../core/clients/store-client/index.ts';
import { querySeries } from '../../../gateway/outputs/responses.ts';
import type { Store } from './side.ts';

const POLL_MS = 20;
const QUERY_TIMEOUT_MS = 60_000;
/** Stop looking for readings older than this. The final count shows whether they were lost. */
const LOOK_BACK_MS = 10_000;

/** A reading's latency from its due time until a query returned it. */
export interface Sighting {
  tsMs: number;
  latencyMs: number;
}

/** One device's observed readings: all up to `seq`, and some beyond. */
interface Seen {
  seq: number;
  tsMs: number;
  beyond: Map<number, number>;
}

/** Polls the store for some devices' readings, as a dashboard would, and records when each first appears. */
export class Observer {
  readonly sightings: Sighting[] = [];
  readonly #store: Store;
  /** A keep-alive client, since the store would otherwise spend its time on TLS handshakes. */
  readonly #http: HttpClient;
  readonly #clock: Clock;
  readonly #seen: Map<string, Seen>;
  #isStopped = false;
  readonly #watching: Promise<void>;

  constructor(store: Store, clock: Clock, devices: readonly string[], startMs: number, isPlain: boolean) {
    this.#store = store;
    const { username, password } = store;
    this.#http = new HttpClient({ url: store.store.url, username, password, timeoutMs: QUERY_TIMEOUT_MS }, { clock });
    this.#clock = clock;
    this.#seen = new Map(devices.map((device) => [device, { seq: 0, tsMs: startMs, beyond: new Map() }]));
    this.#watching = this.#watch(isPlain ? '"n", "due"' : '"seq"');
    // stop() reports any error.
    this.#watching.catch(() => {});
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#watching.finally(() => this.#http.close());
  }

  async #watch(fields: string): Promise<void> {
    const devices = `"device" =~ /^(${[...this.#seen.keys()].join('|')})$/`;
    while (!this.#isStopped) {
      await delay(this.#clock, POLL_MS);
      const oldestMs = Math.min(...[...this.#seen.values()].map(({ tsMs }) => tsMs));
      const sinceMs = Math.max(oldestMs, this.#clock.wallMs() - LOOK_BACK_MS);
      const q = `SELECT ${fields} FROM "reading" WHERE ${devices} AND time >= ${nanoseconds(sinceMs)} GROUP BY "device"`;
      const parameters = { q, db: this.#store.store.db, epoch: 'ms' };
      const series = querySeries(await this.#http.send({ method: 'GET', path: '/query', parameters }));
      const nowMs = this.#clock.wallMs();
      for (const { tags, values } of series) {
        const seen = this.#seen.get(tags?.['device'] ?? '');
        if (seen === undefined) continue;
        for (const [tsMs, seq, dueMs = tsMs] of values) this.#note(seen, Number(seq), Number(dueMs), nowMs);
      }
    }
  }

  #note(seen: Seen, seq: number, tsMs: number, nowMs: number): void {
    if (seq <= seen.seq || seen.beyond.has(seq)) return;
    this.sightings.push({ tsMs, latencyMs: nowMs - tsMs });
    seen.beyond.set(seq, tsMs);
    for (let next = seen.beyond.get(seen.seq + 1); next !== undefined; next = seen.beyond.get(seen.seq + 1)) {
      seen.beyond.delete(++seen.seq);
      seen.tsMs = next;
    }
  }
}

/** Formats a time for InfluxQL. */
export function nanoseconds(wallMs: number): string {
  return `${Math.floor(wallMs)}000000`;
}
