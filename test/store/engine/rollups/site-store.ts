import { type Clock, VirtualClock } from '../../../../core/base/time/index.ts';
import type { Engine, EngineLimits } from '../../../../store/engine/index.ts';
import type { Progress } from '../../../../store/engine/types.ts';
import { tempFolder } from '../../servers.ts';
import { LIMITS, openHere } from '../engine-support.ts';

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const START_MS = Date.UTC(2026, 5, 1);
export const ALL = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n, descending: false, rowsMax: 1e9 };

export type Reading = [device: string, atMs: number, value: number];

/** The store of a site, whose system clock and mesh time can be wrong. */
export class SiteStore {
  readonly time = new VirtualClock(START_MS);
  /** Added to the true time, for the store and for its leader alike. */
  errorMs = 0;
  engine!: Engine;
  readonly #folder = tempFolder();
  #limits: Partial<EngineLimits> = {};

  async open(limits: Partial<EngineLimits> = this.#limits): Promise<this> {
    await this.engine?.close();
    this.#limits = limits;
    const clock: Clock = {
      wallMs: () => this.time.wallMs() + this.errorMs,
      monotonicMs: () => this.time.monotonicMs(),
      setTimer: (delayMs, callback) => this.time.setTimer(delayMs, callback),
    };
    const all = { ...LIMITS, bodyBytesMax: 25_000_000, fieldsPerMeasurementMax: 100, ...limits };
    this.engine = await openHere(this.#folder.path, { clock, limits: all });
    await this.engine.createDatabase('db');
    for (const level of ['1m', '1h']) await this.engine.createPolicy('db', level, {});
    return this;
  }

  get dataDir(): string {
    return this.#folder.path;
  }

  async close(): Promise<void> {
    await this.engine.close();
    this.#folder.remove();
  }

  keep(policy: string, days: number): Promise<void> {
    return this.engine.alterPolicy('db', policy, { durationNs: BigInt(days * DAY) * 1_000_000n });
  }

  writeLines(lines: readonly string[], policy?: string) {
    return this.engine.write({ database: 'db', policy, body: Buffer.from(lines.join('\n')), stampUnitNs: 1_000_000n });
  }

  write(readings: readonly Reading[]) {
    return this.writeLines(readings.map(([device, atMs, value]) => `${keyOf(device)} t=${value} ${atMs}`));
  }

  delete(key: string, fromMs: number, toMs: number): Promise<void> {
    return this.engine.deleteRange('db', 'reading', [{ key }], BigInt(fromMs) * 1_000_000n, BigInt(toMs) * 1_000_000n);
  }

  async erase(device: string, fromMs: number, toMs: number): Promise<void> {
    const request = { database: 'db', site: 'home', device, metrics: ['t'], atMs: 0, fromMs, toMs };
    let startMs = await this.engine.erase(request);
    while (startMs !== undefined) startMs = await this.engine.erase({ ...request, startMs });
  }

  /**
   * Simulates a crash during `rollUp`: closes the store after `steps` progress callbacks, and reopens it. Closing flushes nothing, so the
   * write-ahead log is replayed.
   */
  async killDuringRun(steps: number): Promise<void> {
    await this.rollUp(false, () => steps-- === 0 && this.engine.close()).catch(() => {});
    await this.open();
  }

  rollUp(isTimeDoubtful = false, progress?: Progress) {
    const nowMs = this.time.wallMs() + this.errorMs;
    return this.engine.rollUp({ database: 'db', nowMs, isTimeDoubtful, isExpiringOnly: false }, progress);
  }

  /** Removes all data beyond retention from the disk. */
  async expire(): Promise<void> {
    await this.engine.compact();
    await this.engine.expire();
  }

  /** Field values by series key and time. */
  rows(policy: string, names: readonly string[]): Map<string, unknown[]> {
    const measurement = this.engine.database('db')?.policy(policy)?.measurement('reading');
    const fields = names.flatMap((name) => measurement?.fields.get(name) ?? []);
    const rows = (measurement?.series() ?? []).flatMap((series) =>
      measurement!
        .page(series, fields, ALL)
        .map(([timeNs, ...values]) => [`${series.key} ${timeNs / 1_000_000n}`, values] as const),
    );
    return new Map(rows);
  }

  get readings(): number {
    return this.rows('autogen', ['t']).size;
  }

  rollups(level: '1m' | '1h'): Map<string, unknown[]> {
    return this.rows(level, ['t_sum', 't_count', 't_min', 't_max', 't_last']);
  }
}

export const keyOf = (device: string): string => `reading,device=${device},site=home`;

/** Generates one device's readings. Values are multiples of 0.25, so their sums are exact in any order. */
export function course(device: string, fromMs: number, toMs: number, everyMs: number): Reading[] {
  return Array.from({ length: Math.ceil((toMs - fromMs) / everyMs) }, (_, at) => [
    device,
    fromMs + at * everyMs,
    (at % 37) / 4,
  ]);
}

export function expectedRollups(readings: readonly Reading[], bucketMs: number): Map<string, unknown[]> {
  const sorted = readings.toSorted((a, b) => a[1] - b[1]);
  const buckets = Map.groupBy(sorted, ([device, atMs]) => `${keyOf(device)} ${Math.floor(atMs / bucketMs) * bucketMs}`);
  return new Map(
    [...buckets].map(([key, some]) => {
      const values = some.map(([, , value]) => value);
      return [
        key,
        [values.reduce((a, b) => a + b), values.length, Math.min(...values), Math.max(...values), values.at(-1)],
      ];
    }),
  );
}
