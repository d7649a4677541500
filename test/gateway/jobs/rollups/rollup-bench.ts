import { pino } from 'pino';
import { type Span, systemClock, VirtualClock } from '../../../../core/base/time/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { claimFence } from '../../../../gateway/cluster/coordination/index.ts';
import { addTouched } from '../../../../gateway/jobs/rollups/book.ts';
import { retentionConfigSchema, StoreMaintenance } from '../../../../gateway/jobs/rollups/index.ts';
import type { StoreMaintenanceOptions } from '../../../../gateway/jobs/rollups/store-maintenance.ts';
import type { Job } from '../../../../gateway/jobs/scheduler/index.ts';
import {
  asFencedStore,
  createStore,
  type FencedStore,
  influxRollupStore,
  type RollupMember,
  rollupMembers,
  storeTargetSchema,
} from '../../../../gateway/outputs/index.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../../../store/servers.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
const SCOPE = 'home/leader';
type Fields = Record<string, number>;

/** A real store, an in-memory coordinator, and a record of all readings written. */
export class RollupBench {
  readonly clock = new VirtualClock(Math.floor(Date.now() / HOUR) * HOUR);
  readonly coordinator: MemoryCoordinator;
  readonly store: FencedStore;
  readonly members: RollupMember[];
  readonly #memory = new MemoryStore(this.clock);
  readonly #stopServer: () => Promise<void>;
  readonly #measured = new Map<string, { device: string; atMs: number; metrics: Fields }>();

  constructor(store: object, stopServer: () => Promise<void>) {
    this.coordinator = new MemoryCoordinator(this.#memory);
    const target = storeTargetSchema.parse({ username: USERNAME, password: PASSWORD, ...store });
    this.members = rollupMembers(target, { clock: systemClock });
    this.store =
      influxRollupStore(target, { clock: systemClock }) ?? asFencedStore(createStore(target, { clock: systemClock }))!;
    this.#stopServer = stopServer;
  }

  static async start(): Promise<RollupBench> {
    const server = await startEmbedded();
    return new RollupBench({ url: server.url }, () => server.stop());
  }

  async stop(): Promise<void> {
    this.#memory.stop();
    await Promise.all([this.store, ...this.members].map((client) => client.close()));
    await this.#stopServer();
  }

  /** Stores readings as a gateway does, and marks their minutes as needing a rollup unless `isTold` is false. */
  async measure(readings: [device: string, atMs: number, metrics: Fields][], { isTold = true } = {}): Promise<void> {
    const points = readings.map(([device, atMs, metrics]): Point => {
      this.#measured.set(`${device}/${atMs}`, { device, atMs, metrics });
      const fields = { ...metrics, seq: 7n, tq: 'sync', mode_text: 'eco' };
      return { measurement: 'reading', tags: { site: 'home', device }, fields, timeNs: BigInt(atMs) * 1_000_000n };
    });
    const { rejected } = await this.store.write(points);
    if (rejected.length > 0) throw new Error(rejected[0]!.reason);
    const spans = readings.map(([, atMs]): Span => {
      const startMs = Math.floor(atMs / MINUTE) * MINUTE;
      return [startMs, startMs + MINUTE];
    });
    if (isTold) await addTouched(this.coordinator, 'gateway-1', spans, {});
  }

  job(store: Pick<FencedStore, 'query' | 'writeFenced'> = this.store): Job {
    return this.upkeep({ store }).rollupJob('* * * * *');
  }

  /** Store maintenance, by default for a store that does not compute rollups itself. */
  upkeep(options: Partial<StoreMaintenanceOptions> & { readingsDays?: number } = {}): StoreMaintenance {
    const { coordinator, clock, store } = this;
    return new StoreMaintenance({
      store,
      members: [{ query: (...query) => store.query(...query), rollUp: async () => undefined, close: async () => {} }],
      database: 'lattice',
      coordinator,
      clock,
      retention: retentionConfigSchema.parse({}),
      readRetentionDays: async () => options.readingsDays ?? options.retention?.readingsDays,
      isRolledUp: true,
      betweenEdits: (step) => step(),
      timeTrust: { doubt: () => undefined },
      ...options,
    });
  }

  /** Runs the job once, as the leader of term `token`. */
  async run(token: number, job = this.job(), signal = new AbortController().signal): Promise<string | undefined> {
    const fence = { scope: SCOPE, token };
    await claimFence(this.coordinator, fence);
    return job.run({ fence, signal, log: pino({ level: 'silent' }), isAskedFor: false });
  }

  /** The stored rollups of a level, keyed by device and time. */
  async stored(level: '1m' | '1h'): Promise<Map<string, Fields>> {
    const series = await this.store.query(`SELECT * FROM "${level}"."reading" GROUP BY "device"`);
    return new Map(
      series.flatMap(({ tags, columns, values }) =>
        values.map(([time, ...cells]) => {
          const known = cells.flatMap((cell, index) => (typeof cell === 'number' ? [[columns[index + 1], cell]] : []));
          return [`${tags?.['device']}/${time}`, Object.fromEntries(known) as Fields] as const;
        }),
      ),
    );
  }

  /** The expected rollups, for buckets that end by `beforeMs`. */
  expected(bucketMs: number, beforeMs = Number.POSITIVE_INFINITY): Map<string, Fields> {
    const buckets = new Map<string, Fields>();
    for (const { device, atMs, metrics } of [...this.#measured.values()].sort((a, b) => a.atMs - b.atMs)) {
      const startMs = Math.floor(atMs / bucketMs) * bucketMs;
      if (startMs + bucketMs > beforeMs) continue;
      const key = `${device}/${startMs}`;
      const bucket = buckets.get(key) ?? {};
      buckets.set(key, bucket);
      for (const [metric, value] of Object.entries(metrics)) {
        bucket[`${metric}_sum`] = (bucket[`${metric}_sum`] ?? 0) + value;
        bucket[`${metric}_count`] = (bucket[`${metric}_count`] ?? 0) + 1;
        bucket[`${metric}_min`] = Math.min(bucket[`${metric}_min`] ?? value, value);
        bucket[`${metric}_max`] = Math.max(bucket[`${metric}_max`] ?? value, value);
        bucket[`${metric}_last`] = value;
      }
    }
    return buckets;
  }
}
