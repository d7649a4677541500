import { type Clock, DAY_MS } from '../../../../core/base/time/index.ts';
import { counterOf } from '../../../../core/history/index.ts';
import { factsOf } from '../../../history/index.ts';
import { ConsumptionJob, type ConsumptionJobOptions, type Target } from '../../consumption/index.ts';
import { describeHistory } from '../eras.ts';
import { Budget } from './budget.ts';
import type { DescribedSite, SiteTask } from './task.ts';

const INTERVAL_MS = 30 * 60_000;
/** A run is aborted after this long to give the next site its turn. Meters that it has finished cost little in the next run. */
const RUN_MS_MAX = 120_000;
/**
 * The limit on 15-minute consumption values written per day, as a fraction of the site's daily quota. It is needed because just two meter
 * readings, years apart, produce a value for every 15 minutes between them.
 */
const SLOTS_SHARE = 0.05;

/** Stores one connected site's consumption, using the same ConsumptionJob as for the hub's own meters. */
export class SiteConsumption implements SiteTask {
  readonly #site: string;
  readonly #open: ConsumptionJobOptions['open'];
  readonly #clock: Clock;
  readonly #slots: Budget;
  #last = { revision: '', dueMs: Number.NEGATIVE_INFINITY, hasCounters: false };
  #run: Promise<unknown> = Promise.resolve();
  #closing: Promise<unknown>[] = [];

  constructor(site: string, open: ConsumptionJobOptions['open'], clock: Clock) {
    [this.#site, this.#open, this.#clock] = [site, open, clock];
    this.#slots = new Budget(clock, DAY_MS);
  }

  /** Runs the job if it is due, and rejects if its latest run failed. A site without counters costs no query. */
  async update(described: DescribedSite, signal: AbortSignal): Promise<void> {
    const [{ revision, quota }, last, clock] = [described, this.#last, this.#clock];
    if (last.hasCounters ? clock.monotonicMs() < last.dueMs : revision === last.revision) return void (await this.#run);
    const descriptions = described.descriptions();
    const view = describeHistory(this.#site, descriptions);
    const devices = [descriptions, ...(descriptions.past ?? [])].flatMap((each) => [...each.devices]);
    const describe = (device: string, metric: string) =>
      factsOf(metric, view.device(device), view.setting(device, metric));
    const fields = devices.flatMap(([device, { types, settings }]) =>
      Object.keys({ ...types, ...settings }).filter((field) => counterOf({ ...view, describe }, device, field)),
    );
    const counters = new Set([...new Set(fields)].slice(0, quota.seriesMax));
    const next = { revision, dueMs: clock.monotonicMs() + INTERVAL_MS, hasCounters: counters.size > 0 };
    // The first update (empty `revision`) runs the job even without counters, to delete the consumption stored for former counters.
    if (next.hasCounters || last.hasCounters || last.revision === '') {
      const open: ConsumptionJobOptions['open'] = (stopped) => {
        const { stores, copies } = this.#open(stopped);
        const limited = (target: Target): Target => this.#limited(target, counters, quota);
        return { stores: stores.map(limited), copies: copies.map(limited) };
      };
      await Promise.all(this.#closing.splice(0));
      const job = new ConsumptionJob({ ...view, describe, clock, open, statedCounters: () => counters });
      const late = new AbortController();
      const timer = clock.setTimer(RUN_MS_MAX, () => late.abort(new Error('Its consumption takes long to compute.')));
      // Set `hasCounters` until the run succeeds, so that a failed run is retried at `dueMs`. With false, the check at the top of this
      // method would skip the job until the site's `revision` changes.
      this.#last = { ...next, hasCounters: true };
      this.#run = job.run(AbortSignal.any([signal, late.signal]), false).finally(() => timer.cancel());
      await this.#run;
    }
    this.#last = next;
  }

  #limited(target: Target, counters: ReadonlySet<string>, quota: DescribedSite['quota']): Target {
    const series = new Set<string>();
    const keyOf = ({ device, metric, unit }: Record<string, string>): string => JSON.stringify([device, metric, unit]);
    const admit = (tags: Record<string, string>): void => {
      if (this.#slots.isSpent || (!series.has(keyOf(tags)) && series.size >= quota.seriesMax))
        throw new Error('Its consumption exceeds its quota.');
      series.add(keyOf(tags));
    };
    const { watcher } = target;
    return {
      ...target,
      watcher: watcher && {
        ...watcher,
        async ask(request) {
          if (request.action === 'take' && request.tags.device) admit(request.tags as Record<string, string>);
          return watcher.ask(request);
        },
      },
      // Lists only this site's counters, since the store's own list of fields covers all sites.
      source: { ...target.source, fieldNames: async () => [...counters] },
      async list(table) {
        const found = await target.list(table);
        for (const tags of found) series.add(keyOf(tags));
        return found;
      },
      replace: async (table, tags, range, wanted) => {
        admit(tags);
        const written = await target.replace(table, tags, range, wanted);
        this.#slots.charge(written.length / (SLOTS_SHARE * quota.valuesPerDayMax));
        return written;
      },
      // Closing waits for VictoriaMetrics to flush. This site's next run awaits that through `#closing`, so other sites are not delayed.
      close: async () => void this.#closing.push(target.close().catch(() => {})),
    };
  }
}
