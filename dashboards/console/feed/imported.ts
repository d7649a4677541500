import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { repeat, type Timer } from '../../../core/time/index.ts';
import type { GatewayClient } from './gateways.ts';
import type { LastReadingsOptions } from './last-readings.ts';
import type { StoreReader } from './store.ts';

const POLL_MS = 10_000;
/** Devices are looked up again after this many polls, to pick up later imports. */
const POLLS_PER_REFRESH = 30;
/** A poll lists every device in the store, so a fleet with more devices than this is polled less often. */
const DEVICES_PER_POLL = 10_000;
const SETTINGS_PER_POLL = 20;

/** Lists the devices that have only imported history, from when `after` resolves until the timer is cancelled. */
export function followImported(
  {
    site,
    directory,
    gateways,
    devices,
    clock,
    store,
  }: LastReadingsOptions & { gateways: Pick<GatewayClient, 'read'>; store: Pick<StoreReader, 'imported'> },
  after: Promise<void>,
): Timer & { ready: Promise<void> } {
  const asked = new Set<string>();
  let polls = 0;
  const ownName = (id: string): string => [...devices.renamed].find(([, name]) => name === id)?.[0] ?? id;
  const isListed = (id: string): boolean => directory.records.get(ownName(id))?.isRemoved !== true;
  const poll = async (): Promise<void> => {
    if (++polls % POLLS_PER_REFRESH === 0) asked.clear();
    if ((polls - 1) % Math.ceil((devices.size + 1) / DEVICES_PER_POLL) !== 0) return;
    const isWanted = (id: string): boolean => !asked.has(id) && !devices.hasReading(id) && Boolean(asked.add(id));
    // Store errors are ignored here, since the overview page already reports a store that is down.
    for (const each of (await store.imported(site, isWanted).catch(() => asked.clear())) ?? [])
      if (isListed(each.device)) devices.imported(each, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
    const all = devices.importedOnly();
    const first = (polls % Math.ceil(all.length / SETTINGS_PER_POLL)) * SETTINGS_PER_POLL;
    for (const each of all.slice(first, first + SETTINGS_PER_POLL)) {
      const views = await gateways.read(METRIC_SETTINGS.list, { query: { device: each.device } }).catch(() => {});
      if (views === undefined) continue;
      const settings = Object.fromEntries(views.map((view) => [view.metric, view.settings]));
      if (isListed(each.device))
        devices.imported({ ...each, settings }, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
    }
  };
  const ready = after.then(poll);
  return { ready, ...repeat(clock, POLL_MS, () => ready.then(poll)) };
}
