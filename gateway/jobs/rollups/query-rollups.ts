import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import {
  bucketStart,
  type Clock,
  delay,
  inBuckets,
  MINUTE_MS,
  newest,
  type Span,
  union,
  without,
} from '../../../core/base/time/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import { type FencedStore, type Policy, readPolicies } from '../../outputs/index.ts';
import type { JobContext } from '../scheduler/index.ts';
import { type Pending, readPending, savePending, takeTouched } from './book.ts';
import { LEVELS, type Level, type LevelName } from './levels.ts';
import {
  bucketsStatement,
  fieldsStatement,
  metricsIn,
  newestStatement,
  oldestStatement,
  pointsOf,
  timeIn,
} from './statements.ts';
import { Stride } from './stride.ts';

export interface QueryRollupsOptions {
  store: Pick<FencedStore, 'query' | 'writeFenced'>;
  database: string;
  coordinator: Pick<Coordinator, 'get' | 'range' | 'transaction'>;
  clock: Clock;
  /** Runs a step while no deletion or rename is being applied. */
  betweenEdits: <T>(step: () => Promise<T>) => Promise<T>;
}

/** Each metric needs five aggregates, so this limits a query to 100 aggregates. */
const METRICS_PER_STATEMENT = 20;
/** After this long, a rollup run pauses to pick up the time spans that gateways have since reported as having new readings. */
const TURN_MS = 60_000;

const [MINUTES, HOURS] = LEVELS as [Level, Level];
/** A pass that computes hour rollups from raw readings, for hours whose minute rollups have already expired. */
const HOURS_FROM_READINGS: Level = { name: '1h', bucketMs: HOURS.bucketMs, bucket: HOURS.bucket, restMs: HOURS.restMs };
const PASSES = [MINUTES, HOURS, HOURS_FROM_READINGS];

/**
 * One run that uses InfluxQL to roll up the time spans that gateways reported as changed, newest first. It is safe to interrupt
 * and repeat: a span leaves the pending list only after its rollups are stored, and each bucket is recomputed in full.
 */
export class QueryRollups {
  readonly #options: QueryRollupsOptions;
  readonly #context: JobContext;
  readonly #written = { '1m': 0, '1h': 0 };
  #policies: readonly Policy[] = [];
  #pending: Pending = { '1m': [], '1h': [] };
  #refusal: string | undefined;

  constructor(options: QueryRollupsOptions, context: JobContext) {
    this.#options = options;
    this.#context = context;
  }

  /** Resolves with the number of rollup points written per level. The span `again` is recomputed even if no gateway reported it. */
  async run(again?: Span): Promise<Record<LevelName, number>> {
    const { store, database, coordinator } = this.#options;
    const { signal } = this.#context;
    this.#policies = await readPolicies(store, database, signal);
    const known = await readPending(coordinator, { signal });
    if (known !== undefined) this.#pending = known;
    // On the first run there is no saved backlog, so roll up all stored data.
    const wanted: Span | undefined = known === undefined ? [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY] : again;
    if (wanted !== undefined) await this.#add(wanted);
    do await this.#turn();
    while (PASSES.some((level) => this.#nextPiece(level, 1) !== undefined));
    // Throw only at the end, so that one rejected point does not block the others.
    if (this.#refusal !== undefined) throw new LatticeError('STORE_REJECTED', `${this.#refusal}.`);
    return this.#written;
  }

  /** Adds a time span to the rollup backlog, clipped to the range between the oldest and the newest stored reading. */
  async #add([fromMs, toMs]: Span): Promise<void> {
    const { store, coordinator } = this.#options;
    const { signal, fence } = this.#context;
    const oldestMs = timeIn(await store.query(oldestStatement, signal));
    const newestMs = timeIn(await store.query(newestStatement, signal));
    if (oldestMs !== undefined && newestMs !== undefined) {
      const spans = inBuckets([[Math.max(fromMs, oldestMs), Math.min(toMs, newestMs + 1)]], MINUTE_MS);
      this.#pending = { ...this.#pending, '1m': union(this.#pending['1m'], spans) };
    }
    await savePending(coordinator, fence, this.#pending, { signal });
  }

  async #turn(): Promise<void> {
    const { coordinator, clock } = this.#options;
    const { fence, signal } = this.#context;
    this.#pending = await takeTouched(coordinator, fence, this.#pending, { signal });
    this.#pending = this.#stillKept();
    for (const level of PASSES) await this.#rollUp(level, clock.monotonicMs() + TURN_MS);
  }

  /** Rolls up the backlog one query-sized time span at a time, until nothing is due or monotonic time endMs is reached. */
  async #rollUp(level: Level, endMs: number): Promise<void> {
    const { store, clock } = this.#options;
    const { signal } = this.#context;
    const stride = new Stride();
    if (this.#nextPiece(level, 1) === undefined) return;
    const metrics = metricsIn(await store.query(fieldsStatement(level), signal), level);
    let piece = this.#nextPiece(level, stride.buckets);
    while (piece !== undefined && clock.monotonicMs() < endMs) {
      let startMs = clock.monotonicMs();
      try {
        const points = await this.#options.betweenEdits(() => {
          startMs = clock.monotonicMs();
          return this.#compute(level, metrics, piece as Span);
        });
        await this.#markDone(level, piece);
        stride.note({ points, durationMs: clock.monotonicMs() - startMs });
      } catch (error) {
        if (signal.aborted || codeOf(error) === 'FENCED' || !stride.shorten()) throw error;
      }
      piece = this.#nextPiece(level, stride.buckets);
      // Pause for as long as the step took, leaving half of the TSDB's time for live writes and queries.
      const tookMs = clock.monotonicMs() - startMs;
      if (piece !== undefined && tookMs > 0) await delay(clock, tookMs, signal);
    }
  }

  #stillKept(): Pending {
    const minutesFromMs = this.#horizonMs(MINUTES);
    const hoursFromMs = Math.min(this.#horizonMs(HOURS), this.#horizonMs(HOURS_FROM_READINGS));
    const whole = without(this.#pending['1m'], [Number.NEGATIVE_INFINITY, this.#horizonMs(HOURS_FROM_READINGS)]);
    const old = inBuckets(without(whole, [minutesFromMs, Number.POSITIVE_INFINITY]), HOURS.bucketMs);
    return {
      '1m': without(this.#pending['1m'], [Number.NEGATIVE_INFINITY, minutesFromMs]),
      '1h': without(union(this.#pending['1h'], old), [Number.NEGATIVE_INFINITY, hoursFromMs]),
    };
  }

  /** The next time span to roll up: the newest in the backlog whose buckets have ended, at most `buckets` long. */
  #nextPiece(level: Level, buckets: number): Span | undefined {
    const { name, bucketMs, restMs } = level;
    const endedMs = bucketStart(this.#options.clock.wallMs() - restMs, bucketMs);
    const toMs = level === HOURS_FROM_READINGS ? this.#horizonMs(HOURS) : endedMs;
    return newest(this.#pending[name], [this.#horizonMs(level), toMs], buckets * bucketMs);
  }

  /**
   * The oldest time for which a level may be recomputed. A partly expired bucket would overwrite a complete rollup, and the TSDB
   * rejects points older than their retention policy.
   */
  #horizonMs({ name, source, bucketMs }: Level): number {
    const kept = this.#policies.filter((policy) => policy.name === name || isSource(policy, source));
    const keepMs = Math.min(...kept.map((policy) => policy.keepMs));
    return bucketStart(this.#options.clock.wallMs() - keepMs, bucketMs) + 2 * bucketMs;
  }

  /** Computes and writes one time span's rollups. Returns the number of points written. */
  async #compute(level: Level, metrics: readonly string[], piece: Span): Promise<number> {
    const { store } = this.#options;
    const { fence, signal } = this.#context;
    let written = 0;
    for (let at = 0; at < metrics.length; at += METRICS_PER_STATEMENT) {
      signal.throwIfAborted();
      const some = metrics.slice(at, at + METRICS_PER_STATEMENT);
      const points = pointsOf(await store.query(bucketsStatement(level, some, piece), signal), some);
      if (points.length === 0) continue;
      const { rejected } = await store.writeFenced(fence, points, { signal, policy: level.name });
      this.#refusal ??= rejected[0]?.reason;
      written += points.length - rejected.length;
    }
    this.#written[level.name] += written;
    return written;
  }

  /** Removes a finished span from the pending list, and marks it pending for the level computed from this one. */
  async #markDone({ name }: Level, piece: Span): Promise<void> {
    const { coordinator } = this.#options;
    const { fence, signal } = this.#context;
    const next: Pending = { ...this.#pending, [name]: without(this.#pending[name], piece) };
    for (const { source, name: above, bucketMs } of LEVELS) {
      if (source === name) next[above] = union(next[above], inBuckets([piece], bucketMs));
    }
    await savePending(coordinator, fence, next, { signal });
    this.#pending = next;
  }
}

const isSource = ({ name, isDefault }: Policy, source: LevelName | undefined): boolean =>
  source === undefined ? isDefault : name === source;
