import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import { CONSUMERS, type ConsumerBatch, type ConsumerEvent } from '../../core/operations/consumers.ts';
import { splitTerms } from '../../core/protocol/devices/selector.ts';
import type { Link } from './link.ts';

export type { ConsumerEvent };

export interface ConsumeOptions {
  /** The earliest timestamp that a new consumer wants, such as `'30d'`, `'2026-03-01'` or `'now'`. Default: everything stored. */
  from?: string | Date | number | undefined;
  /** Selects devices, such as `'location=Orchard'`. Default: all that the account may see. */
  where?: string | readonly string[] | undefined;
  /** Resumes after the batch that had this `position`, instead of at the last commit. */
  position?: string | null | undefined;
  /** Ends the loop, without an error. */
  signal?: AbortSignal | undefined;
  /** Called with each failure that the consumer retries, such as an unreachable site. */
  onRetry?: ((error: Error) => void) | undefined;
}

type StoredValues = Record<string, number | string | boolean | null>;

export interface ConsumedReading<T = StoredValues> {
  /** The same at every delivery and on every node. A stored reading can gain or change values, so upsert on it. */
  key: string;
  site: string;
  device: string;
  time: Date;
  /** As stored: a boolean is 0 or 1, and an unavailable sensor null. */
  values: T;
}

export interface Batch<T = StoredValues> {
  readings: ConsumedReading<T>[];
  /** What the consumer cannot get any more, and changes to what it got. A batch may have only events. */
  events: ConsumerEvent[];
  /** Covers this batch and all before it. Save it in the transaction that saves the readings, and pass it to `consume`. */
  position: string;
  /** Saves the position at the site. Resolves with false if the site is unreachable or has no quorum; the consumer then keeps trying. */
  commit(): Promise<boolean>;
}

const RETRY_MS = { first: 100, last: 2_000 };
const OPTIONS = ['from', 'where', 'position', 'signal', 'onRetry'];
/** The errors that waiting does not fix. */
const FINAL = ['USAGE', 'REQUEST_INVALID', 'AUTH_FAILED', 'OPERATOR_REQUIRED', 'OUT_OF_SCOPE', 'TRIAL_COPY'];

export function consumeWith(link: Link) {
  return async function* consume<T extends object = StoredValues>(
    name: string,
    options: ConsumeOptions = {},
  ): AsyncGenerator<Batch<T>, void> {
    const unknown = Object.keys(options).find((key) => !OPTIONS.includes(key));
    if (unknown) throw new LatticeError('USAGE', `consume has no option ${unknown}. It takes ${OPTIONS.join(', ')}.`);
    const signal = AbortSignal.any([link.signal, ...(options.signal ? [options.signal] : [])]);
    const where = typeof options.where === 'string' ? splitTerms(options.where) : options.where?.slice();
    const from = typeof (options.from ?? '') === 'string' ? options.from?.toString() : new Date(options.from!).toJSON();
    const params = { name };

    const report = (error: unknown): void => {
      if (FINAL.includes(codeOf(error) ?? '')) throw error;
      options.onRetry?.(error as Error);
    };
    /** Resolves with undefined once the consumer has ended. */
    const retried = async <T>(attempt: () => Promise<T>): Promise<T | undefined> => {
      for (let waitMs = RETRY_MS.first; ; waitMs = Math.min(2 * waitMs, RETRY_MS.last)) {
        try {
          return await attempt();
        } catch (error) {
          if (signal.aborted) return undefined;
          report(error);
          const pause = AbortSignal.any([signal, AbortSignal.timeout(waitMs)]);
          await new Promise((resolve) => pause.addEventListener('abort', resolve));
        }
      }
    };

    const opened = await retried(() => link.call(CONSUMERS.open, { params, body: { from }, signal }));
    if (opened === undefined) return;
    let position = options.position ?? opened.position;
    let [wanted, committed, isFailing] = [position, position, false];
    let saving: Promise<unknown> | undefined;
    // This ignores the signal, so that a loop can end itself and still commit its last batch.
    const save = async (reached = wanted): Promise<boolean> => {
      try {
        await link.call(CONSUMERS.commit, { params, body: { position: reached } });
        [committed, isFailing] = [reached, false];
      } catch (error) {
        if (!signal.aborted) report(error);
        isFailing = true;
      }
      return !isFailing;
    };
    // A site without a quorum still has readings, so the loop does not wait for it.
    const commit = async (reached: string): Promise<boolean> => {
      wanted = reached;
      return !isFailing && save();
    };
    const read = async (): Promise<ConsumerBatch> => {
      // Checking a batch against its schema would cost more than reading it.
      const response = await link.open(CONSUMERS.read, { params, body: { position, where }, signal });
      return (await response.json()) as ConsumerBatch;
    };
    for (let batch = await retried(read); batch && !signal.aborted; batch = await retried(read)) {
      const [before, { series, events, position: reached }] = [position, batch];
      position = reached;
      if (series.length + events.length > 0)
        yield { readings: readingsOf(series) as ConsumedReading<T>[], events, position, commit: () => commit(reached) };
      // Progress without readings is committed too, or a consumer of a few devices would seem to lag.
      else if (wanted === before && committed !== reached) await commit(reached);
      if (isFailing)
        saving ??= save()
          .catch(() => {})
          .finally(() => (saving = undefined));
    }
  };
}

function readingsOf(series: ConsumerBatch['series']): ConsumedReading[] {
  const readings: ConsumedReading[] = [];
  for (const { id, site, device, fields, rows } of series) {
    const metrics = fields.map((field) => field.replace(/_text$/, ''));
    for (const row of rows) {
      const values: ConsumedReading['values'] = {};
      for (let at = 0; at < fields.length; at++) {
        const value = row[at + 2] ?? null;
        if (value === null) continue;
        if (typeof value !== 'string') values[fields[at]!] = value;
        else if (metrics[at] === 'unavailable') for (const metric of value.split(' ')) values[metric] ??= null;
        else values[Object.hasOwn(values, metrics[at]!) ? fields[at]! : metrics[at]!] = value;
      }
      const key = `${id}/${row[0]}${String(row[1]).padStart(6, '0')}`;
      readings.push({ key, site, device, time: new Date(row[0] as number), values });
    }
  }
  return readings;
}
