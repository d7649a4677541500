import type { Logger } from 'pino';
import type { Clock } from '../../core/base/time/index.ts';
import { INPUT_STATUS } from '../../core/protocol/device-meta.ts';
import { type Declared, declarationOf, type NormalReading, type Values, valuesOf } from '../../core/protocol/index.ts';
import { INPUT_PREFIX, type SensorNames } from '../sensor-names.ts';

export interface InputDeps {
  clock: Clock;
  log: Logger;
  names: SensorNames;
  /** Now, or Number.MAX_SAFE_INTEGER while the clock is unset. */
  latestMs: () => number;
  /** Never rejects. `tsMs` defaults to now. */
  record: (values: Values, declared?: Declared, tsMs?: number) => Promise<void>;
}

const OK = INPUT_STATUS.ok;
export const WAITING = INPUT_STATUS.waiting;
const STATUS_LENGTH_MAX = 250;
const WARN_EVERY_MS = 60_000;

/** Names the metrics of one serial port, command or Modbus unit, and publishes its state as the text `NAME_status`. */
export class Input {
  readonly name: string;
  readonly deps: InputDeps;
  readonly #key: string;
  #status: string | undefined;
  #skipped = 0;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, deps: InputDeps) {
    this.name = name;
    this.deps = deps;
    this.#key = `${INPUT_PREFIX}${name} `;
  }

  get isOk(): boolean {
    return this.#status === OK;
  }

  /** Undefined, and counted, if there are too many names. */
  metricOf(field: string): string | undefined {
    const name = this.deps.names.nameOf(this.#key + field, field);
    if (name === undefined) this.skip(`${field} exceeds the limit on metric names.`);
    return name;
  }

  /** The same values by metric name. */
  renamed<T>(byField: Readonly<Record<string, T>> = {}): Record<string, T> {
    const entries = Object.entries(byField).map(([field, value]) => [this.metricOf(field), value]);
    return Object.fromEntries(entries.filter(([name]) => name !== undefined));
  }

  /** Records a reading. A field whose name another sensor already has gets a number, as in `temperature_2`. */
  take(reading: NormalReading): Promise<void> {
    for (const { field, reason } of reading.issues ?? []) this.skip(`${field} ${reason}.`);
    const declared = declarationOf(reading);
    const values = this.renamed(valuesOf(reading));
    return this.report(values, undefined, declared && { units: this.renamed(declared.units) }, reading.tsMs);
  }

  /** Makes the metrics unavailable, including those from before a restart. `stderr` may hold secrets, and is only logged. */
  async fail(problem: string, stderr?: unknown): Promise<void> {
    if (problem.slice(0, STATUS_LENGTH_MAX) === this.#status) return;
    if (typeof stderr === 'string' && stderr !== '') this.deps.log.warn({ input: this.name, stderr }, 'error output');
    const own = [...this.deps.names.entries()].filter(([key]) => key.startsWith(this.#key));
    await this.report(Object.fromEntries(own.map(([, name]) => [name, null])), problem);
  }

  async report(values: Values, problem: string | undefined, declared?: Declared, tsMs?: number): Promise<void> {
    const { log, record } = this.deps;
    const status = problem?.slice(0, STATUS_LENGTH_MAX) ?? OK;
    const changed = status === this.#status ? {} : { [`${this.name}_status`]: status };
    const level = status === OK || status === WAITING ? 'info' : 'warn';
    if (status !== this.#status) log[level]({ input: this.name, status }, 'the status of an input changed');
    this.#status = status;
    // The status is current, even if the values have an earlier timestamp.
    if (tsMs === undefined) await record({ ...values, ...changed }, declared);
    else await Promise.all([record(values, declared, tsMs), record(changed)]);
  }

  /** Counts a line or field that was not stored, and logs one a minute. */
  skip(reason: string): void {
    const nowMs = this.deps.clock.monotonicMs();
    this.#skipped++;
    if (nowMs - this.#warnedMs < WARN_EVERY_MS) return;
    this.#warnedMs = nowMs;
    this.deps.log.warn({ input: this.name, reason, skippedTotal: this.#skipped }, 'skipped invalid input');
  }
}
