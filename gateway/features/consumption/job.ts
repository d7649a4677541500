import { oneLine } from '../../../core/base/command/output.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import {
  type ConsumptionQuery,
  countersOf,
  type ExportSite,
  matchesPattern,
  periodsOf,
} from '../../../core/history/index.ts';
import { guessedKindOf } from '../../../core/protocol/index.ts';
import { followMeter, type Turns } from './follow.ts';
import { type Survey, stopWatching, surveyOf } from './survey.ts';
import { AMOUNTS, INPUTS, type Tags, type Target, tagsOf } from './targets.ts';
import type { Meter } from './update.ts';

/** After this long in one store, a scheduled run goes on only with the meters that are overdue, new or edited. */
const BUDGET_MS = 3_000;
const OVERDUE_MS = 55 * 60_000;
/** Beyond its budget, a scheduled run pauses this many times as long as it has worked. */
const PAUSE_FACTOR = 3;

export interface ConsumptionJobOptions
  extends Pick<ExportSite, 'timeZone' | 'describe' | 'calibrations' | 'erasOf' | 'hasRole'> {
  site: string;
  /** The metrics that may be counters although their names do not suggest it. */
  statedCounters(): ReadonlySet<string>;
  changedMs?(device: string, metric: string): number | undefined;
  open(signal: AbortSignal): { stores: Target[]; copies: Target[] };
  clock: Clock;
}

type Progress = (done: number, total: number, what: string) => void;

interface Visit {
  device: string;
  atMs: number;
  /** The meter's settings when it was last updated, as JSON. */
  settings: string;
}

const keyOf = ({ device, metric, unit }: Tags): string => JSON.stringify([device, metric, unit]);

/** Whether a store is set up to refuse the job's queries: by a write-only token or URL, or by InfluxDB 3 Core's limit on files. */
const isUnreadable = (error: unknown): boolean =>
  codeOf(error) === 'STORE_AUTH' || codeOf(error) === 'STORE_MISCONFIGURED' || /file limit/.test(messageOf(error));

/** Finds the counters in each store, and updates their stored consumption, those that have waited longest first. */
export class ConsumptionJob {
  readonly #options: ConsumptionJobOptions;
  /** Each meter's last update, by store and meter. It only decides the order of work, so a new leader can start without it. */
  readonly #visits = new Map<string, Map<string, Visit>>();

  constructor(options: ConsumptionJobOptions) {
    this.#options = options;
  }

  /** Puts the meters of these devices first in the next run. */
  noteEdited(patterns: readonly string[]): void {
    for (const visits of this.#visits.values()) {
      for (const [key, { device }] of visits)
        if (patterns.some((one) => matchesPattern(one, device))) visits.delete(key);
    }
  }

  /**
   * Updates every store, and resolves with a summary. A failing extra output (`copies`) or an offline member of a store group does not fail
   * the run, since a later run brings it up to date.
   */
  async run(signal: AbortSignal, hasBudget: boolean, progress?: Progress): Promise<string> {
    const { stores, copies } = this.#options.open(signal);
    const targets = [...stores, ...copies];
    const errors: unknown[] = [];
    const notes: string[] = [];
    for (const target of targets) {
      const note = await this.#update(target, signal, hasBudget, progress).catch((error) => {
        // A new site has no database until its first reading.
        if (/database not found/.test(messageOf(error))) return 'no readings';
        if (!target.source.hasRollups && isUnreadable(error)) return `skipped: ${messageOf(error)}`;
        if (stores.includes(target)) errors.push(error);
        return messageOf(error);
      });
      notes.push(targets.length > 1 ? `${target.name}: ${note}` : note);
    }
    await Promise.all(targets.map((target) => target.close()));
    for (const error of errors)
      if (errors.length === stores.length || codeOf(error) !== 'STORE_UNREACHABLE') throw error;
    return notes.join('; ');
  }

  async #update(target: Target, signal: AbortSignal, hasBudget: boolean, progress?: Progress): Promise<string> {
    const { clock, site, erasOf, statedCounters } = this.#options;
    const stated = statedCounters();
    const fields = (await target.source.fieldNames()).filter(
      (one) => stated.has(one) || guessedKindOf(one) !== 'measurement',
    );
    if (erasOf) await stopWatching(target, site);
    const survey = erasOf ? undefined : await surveyOf(target, site, fields);
    const counters = await this.#countersIn(target, fields, survey);
    const stored = [...(await target.list(AMOUNTS)), ...(survey?.watched ?? (await target.list(INPUTS)))].map(
      (tags): Meter => ({ tags }),
    );
    const meters = new Map([...stored, ...counters].map((meter) => [keyOf(meter.tags), meter]));
    const visits = this.#visits.getOrInsertComputed(target.name, () => new Map());
    for (const [key, { settings }] of visits) if (settings !== JSON.stringify(meters.get(key))) visits.delete(key);
    const lastMs = (key: string): number => visits.get(key)?.atMs ?? Number.MIN_SAFE_INTEGER;
    const endMs = hasBudget ? clock.monotonicMs() + BUDGET_MS : Number.POSITIVE_INFINITY;
    let [updated, quarters] = [0, 0];
    let failure: unknown;
    // A meter with older days to compute goes to the end of the queue after each turn.
    const queue: [key: string, meter: Meter, begun?: Turns, daysLeft?: number][] = [...meters];
    queue.sort(([one], [other]) => lastMs(one) - lastMs(other));
    const days = { total: 0, left: 0 };
    for (const [at, [key, meter, begun, daysLeft = 0]] of queue.entries()) {
      signal.throwIfAborted();
      const [atMs, { device, metric }] = [clock.monotonicMs(), meter.tags];
      if (begun) progress?.(days.total - days.left, days.total, 'older days');
      else if (atMs > endMs && atMs - lastMs(key) < OVERDUE_MS) continue;
      else {
        progress?.(at, meters.size, 'counters');
        visits.set(key, { device, atMs, settings: JSON.stringify(meter) });
      }
      days.left -= daysLeft;
      try {
        const turns = begun ?? followMeter(target, meter, survey, clock.wallMs());
        const { done, value } = await turns.next();
        if (done) [quarters, updated] = [quarters + value, updated + Number(meter.query !== undefined)];
        else {
          queue.push([key, meter, turns, Math.ceil(value)]);
          days.left += Math.ceil(value);
          days.total = Math.max(days.total, days.left);
        }
      } catch (cause) {
        visits.delete(key);
        if (codeOf(cause) === 'STORE_UNREACHABLE') throw cause;
        // One meter's failure must not hold up the others.
        failure ??= new LatticeError('STORE_REJECTED', `${oneLine(`${device} ${metric}`)}: ${messageOf(cause)}`, {
          cause,
        });
      }
      if (atMs > endMs) await delay(clock, PAUSE_FACTOR * (clock.monotonicMs() - atMs), signal);
    }
    await survey?.save();
    if (failure !== undefined) throw failure;
    return `${updated} of ${counters.length} counters checked, ${quarters} quarter hours written`;
  }

  async #countersIn({ source }: Target, fields: string[], survey: Survey | undefined): Promise<Meter[]> {
    const { site, timeZone, calibrations, changedMs } = this.#options;
    const meters: Meter[] = [];
    for (const field of fields) {
      const periods = periodsOf('1d', timeZone);
      for (const device of survey?.devices.get(field) ?? (await source.devicesWith(field))) {
        const byUnit = Map.groupBy(
          countersOf(this.#options, device, field),
          ({ unit }) => tagsOf(site, device, field, unit).unit,
        );
        for (const [unit, columns] of byUnit) {
          const { kind, kwPerUnit, isGuess } = columns.at(-1) as Pick<
            ConsumptionQuery,
            'kind' | 'kwPerUnit' | 'isGuess'
          >;
          const query = {
            device,
            field,
            kind,
            kwPerUnit,
            isGuess,
            periods,
            timeZone,
            calibrations: calibrations?.(device, field),
          };
          const eras = this.#options.erasOf && columns.flatMap(({ era }) => era ?? []);
          const tags = { device, metric: field, site, unit };
          meters.push({ tags, query: { ...query, eras }, changedMs: changedMs?.(device, field) });
        }
      }
    }
    return meters;
  }
}
