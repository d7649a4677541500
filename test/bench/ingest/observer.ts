import { HttpClient } from '../../../core/store-client/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import { querySeries } from '../../../gateway/outputs/responses.ts';
import type { Store } from './side.ts';

const POLL_MS = 20;
const QUERY_TIMEOUT_MS = 60_000;
/** Readings that the store does not show for so long are not looked for any more: whether they are lost, the count tells. */
const LOOK_BACK_MS = 10_000;

/** From when a reading was due at its device until a query has brought it. */
export interface Sighting {
  tsMs: number;
  latencyMs: number;
}

/** What is known of one device: everything up to a number was seen, and some beyond. */
interface Seen {
  seq: number;
  tsMs: number;
  beyond: Map<number, number>;
}

/** Asks the store again and again for the readings of some devices, as a dashboard would, and notes when each can be read first. */
export class Observer {
  readonly sightings: Sighting[] = [];
  readonly #store: Store;
  /** Keeps its connection, or the store would spend its time on TLS handshakes. */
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
    // Whoever stops it hears of it.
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

/** As InfluxQL compares `time`. */
export function nanoseconds(wallMs: number): string {
  return `${Math.floor(wallMs)}000000`;
}
