import { repeat, type Timer } from '../../../core/time/index.ts';
import type { LastReadingsOptions } from './last-readings.ts';
import type { StoreReader } from './store.ts';

const POLL_MS = 10_000;
/** Devices are looked up again after this many polls, to pick up later imports. */
const POLLS_PER_REFRESH = 30;
/** A poll lists every device in the store, so a fleet with more devices than this is polled less often. */
const DEVICES_PER_POLL = 10_000;

/** Lists the devices that have only imported history, from when `after` resolves until the timer is cancelled. */
export function followImported(
  {
    site,
    directory,
    devices,
    clock,
    store,
  }: Omit<LastReadingsOptions, 'gateways'> & { store: Pick<StoreReader, 'imported'> },
  after: Promise<void>,
): Timer & { ready: Promise<void> } {
  const asked = new Set<string>();
  let polls = 0;
  const isListed = (id: string): boolean => directory.records.get(id)?.isRemoved !== true;
  const poll = async (): Promise<void> => {
    if (++polls % POLLS_PER_REFRESH === 0) asked.clear();
    if ((polls - 1) % Math.ceil((devices.size + 1) / DEVICES_PER_POLL) !== 0) return;
    const isWanted = (id: string): boolean => !asked.has(id) && !devices.hasReading(id) && Boolean(asked.add(id));
    // Store errors are ignored here, since the overview page already reports a store that is down.
    for (const each of (await store.imported(site, isWanted).catch(() => asked.clear())) ?? [])
      if (isListed(each.device)) devices.imported(each, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
  };
  const ready = after.then(poll);
  return { ready, ...repeat(clock, POLL_MS, () => ready.then(poll)) };
}
