import { oneLine } from '../../../../core/base/command/output.ts';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import type { HubMember } from '../../../../core/operations/hub.ts';
import { QUOTA_DEFAULTS } from '../../../../core/operations/hub.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { keepMsOf } from '../../../jobs/rollups/index.ts';
import type { Finding, Needs } from '../../../wiring/index.ts';
import { type ConsumptionJobOptions, openTargets } from '../../consumption/index.ts';
import type { SiteDirectory } from '../directory.ts';
import { pricesOver } from '../records/branches.ts';
import { RecordStore } from '../records/store.ts';
import { SiteConsumption } from './site-consumption.ts';
import { SiteList } from './site-list.ts';
import type { DescribedSite, SiteTask } from './task.ts';

/** After updating a site, `GrafanaWriter` pauses for this multiple of the time that the update took, to limit its load on the hub. */
const PAUSE_FACTOR = 4;

type Sites = () => { directory: SiteDirectory | undefined; members: HubMember[] };

type Given = Needs<'cluster' | 'copies' | 'state' | 'store'>;

/** While this node leads the hub, it stores each connected site's sensor list and consumption, for Grafana. */
export class GrafanaWriter {
  readonly parts = [this];
  readonly #site: Given;
  readonly #sites: Sites;
  #failures = new Map<SiteTask, Finding>();

  constructor(site: Given, sites: Sites) {
    this.#site = site;
    this.#sites = sites;
  }

  async start(stopped: AbortSignal): Promise<void> {
    let tenure: AbortController | undefined;
    const unsubscribe = this.#site.cluster.agreement.onLeadership((token) => {
      tenure?.abort();
      [tenure, this.#failures] = [new AbortController(), new Map()];
      if (token !== undefined) this.#lead(AbortSignal.any([stopped, tenure.signal]));
    });
    stopped.addEventListener('abort', () => unsubscribe());
  }

  findings(): Finding[] {
    return [...this.#failures.values()].slice(0, 3);
  }

  #lead(tenure: AbortSignal): void {
    const { config, clock, store: main, copies } = this.#site;
    for (const [at, store] of [main, ...copies].entries()) {
      const descriptor = outputOf(config.copies[at - 1] ?? config.store);
      if (descriptor.language) void this.#loop((site) => new SiteList(site, { store, descriptor }, clock), tenure);
    }
    if (config.jobs.consumption === 'off') return;
    const rollupKeepMs = config.jobs.rollups === 'off' ? undefined : keepMsOf(config.retention);
    const openFor =
      (site: string): ConsumptionJobOptions['open'] =>
      (signal) => ({
        stores: openTargets(config.store, { site, clock, signal, rollupKeepMs }),
        copies: config.copies.flatMap((copy) => openTargets(copy, { site, clock, signal })),
      });
    void this.#loop((site) => new SiteConsumption(site, openFor(site), clock), tenure);
  }

  async #loop(create: (site: string) => SiteTask, signal: AbortSignal): Promise<void> {
    const [{ clock, config, state }, failures, tasks] = [this.#site, this.#failures, new Map<string, SiteTask>()];
    while (!signal.aborted) {
      await delay(clock, config.uplink.intervalMs / 2, signal);
      const { directory, members } = this.#sites();
      for (const member of members) {
        const records = new RecordStore(state.shared, member.name);
        const [startMs, described] = [clock.monotonicMs(), directory && describe(directory, member, records)];
        if (described === undefined || signal.aborted) continue;
        const task = tasks.getOrInsertComputed(member.name, () => create(member.name));
        await task.update(described, signal).then(
          () => failures.delete(task),
          (error) =>
            failures.set(
              task,
              findingOf(
                'JOB_FAILING',
                { aspect: 'hub-grafana', site: member.name },
                { cause: oneLine(messageOf(error)) },
              ),
            ),
        );
        const workedMs = clock.monotonicMs() - startMs;
        if (workedMs >= 1) await delay(clock, PAUSE_FACTOR * workedMs, signal);
      }
    }
  }
}

/** Collects what a `SiteTask` needs to know about a site. Undefined until the site has reported its state, including its time zone. */
function describe(
  directory: SiteDirectory,
  { name, quota }: HubMember,
  records: RecordStore,
): DescribedSite | undefined {
  const { seriesMax = QUOTA_DEFAULTS.seriesMax, valuesPerDayMax = QUOTA_DEFAULTS.valuesPerDayMax } = quota;
  const timeZone = directory.timeZone(name);
  if (timeZone === undefined) return undefined;
  return {
    revision: `${seriesMax} ${directory.revision(name)} ${records.heads().at(-1)?.rank}`,
    tariff: () => ({ timeZone, prices: pricesOver(records) ?? [] }),
    quota: { seriesMax, valuesPerDayMax },
    descriptions: () => directory.descriptions(name),
  };
}
