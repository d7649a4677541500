import type { Clock } from '../../../base/time/index.ts';
import { decode } from '../codec.ts';
import { pointsOf, type RegisterMap } from '../map.ts';
import { Marker } from '../markers.ts';
import { locationOfNumber, type Point, type Value } from '../point.ts';
import { Failure } from './failure.ts';
import { type Block, plan, split } from './plan.ts';
import type { Outcome } from './request.ts';

export interface ReadResult {
  /** Every point of the map. Null if it could not be read, or if the device says that it has no value. */
  values: Record<string, Value | null>;
  /** The reason for each point that could not be read. */
  errors: Record<string, string>;
  /** The points whose register holds what looks like a "no value" code, such as 0xFFFF, that the register map does not list. */
  issues?: Record<string, string>;
  /** Set if the bus or the unit did not respond at all. */
  failure?: Failure;
}

/** Splits are forgotten after this long, since a device may refuse requests only for a while, as an inverter does at night. */
const REPLAN_MS = 3_600_000;
/** A request that a responsive unit ignores costs a timeout, so from the second time its retries back off up to this. */
const IGNORED_RETRY_MS_MAX = 60_000;

type Planned = Block & { ignored?: { failure: Failure; times: number; untilMs: number } | undefined };

/** Reads one map from one unit, and remembers which requests the unit refuses or ignores. */
export class Poll {
  readonly #points: Point[];
  readonly #clock: Clock;
  #blocks: Planned[] = [];
  #replanMs = Number.NEGATIVE_INFINITY;

  constructor(map: RegisterMap, clock: Clock) {
    this.#points = pointsOf(map);
    this.#clock = clock;
  }

  /** Every point as unavailable. */
  fail(failure: Failure): ReadResult {
    const result = this.#blank();
    for (const { name } of this.#points) result.errors[name] = failure.message;
    result.failure = failure;
    return result;
  }

  /** Returns a Failure if the unit responded to nothing. `silencesMax` timeouts in a row end the poll. */
  async run(read: (block: Block) => Promise<Outcome>, silencesMax: number): Promise<ReadResult | Failure> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#replanMs) [this.#blocks, this.#replanMs] = [plan(this.#points), nowMs + REPLAN_MS];
    const result = this.#blank();
    const queue = [...this.#blocks];
    const kept: Planned[] = [];
    const silent: [Planned, Failure][] = [];
    let [hasResponded, silences] = [false, 0];
    let fatal: Failure | undefined;
    for (let block = queue.shift(); block !== undefined; block = queue.shift()) {
      const skipped = fatal ?? (block.ignored && nowMs < block.ignored.untilMs ? block.ignored.failure : undefined);
      const outcome = skipped ?? (await read(block));
      const failure = outcome instanceof Failure ? outcome : undefined;
      store(result, block, outcome);
      if (skipped !== undefined) kept.push(block);
      else if (failure?.kind === 'silence') {
        silent.push([block, failure]);
        if (++silences >= (hasResponded ? 2 : silencesMax)) fatal = failure;
      } else if (failure?.kind === 'connection') {
        kept.push(block);
        fatal = failure;
      } else {
        [hasResponded, silences, block.ignored] = [true, 0, undefined];
        const parts = failure?.kind === 'refusal' ? split(block) : [];
        if (parts.length === 0) kept.push(block);
        else for (const { name } of block.points) delete result.errors[name];
        queue.unshift(...parts);
      }
    }
    // Unanswered requests go last, so that the next poll tells a bad address from a dead unit.
    for (const [block, failure] of silent) {
      const times = (block.ignored?.times ?? 0) + 1;
      const waitMs = times === 1 ? 0 : Math.min(1_000 * 2 ** times, IGNORED_RETRY_MS_MAX);
      if (hasResponded) block.ignored = { failure, times, untilMs: nowMs + waitMs };
      kept.push(block);
    }
    this.#blocks = kept;
    return hasResponded ? result : (fatal ?? silent[0]?.[1] ?? result);
  }

  #blank(): ReadResult {
    const values: ReadResult['values'] = {};
    for (const { name } of this.#points) values[name] = null;
    return { values, errors: {} };
  }
}

function store(result: ReadResult, block: Block, outcome: Outcome): void {
  const { values, errors } = result;
  for (const point of block.points) {
    const value = outcome instanceof Failure ? outcome : decode(point, outcome, block.address);
    if (value === null || typeof value !== 'object') values[point.name] = value;
    else if (value instanceof Marker) {
      values[point.name] = value.value;
      result.issues ??= {};
      result.issues[point.name] = value.reason;
    } else errors[point.name] = value instanceof Failure ? explain(value, point) : value.message;
  }
}

function explain({ kind, message }: Failure, { table, address }: Point): string {
  if (kind !== 'refusal') return message;
  const hint = locationOfNumber(address)?.table === table ? `; for a manual's number, write register: ${address}` : '';
  return `${message} for ${table} ${address}${hint}`;
}
