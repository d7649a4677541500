import { type Clock, type Span, union } from '../../../core/base/time/index.ts';
import { outputOf, type StoreConfig } from '../../../core/clients/store-client/index.ts';
import { type ExportSite, encodeSteps, type TimeRange } from '../../../core/history/index.ts';
import { AMOUNTS, openTargets, type Tags, type Target, tagsOf, type Watcher } from './targets.ts';

type Read = NonNullable<ExportSite['stored']>;
/**
 * Two ways to read stored consumption. `storedDays` is faster over months because it reads daily totals in the given time zone. So it is
 * exact for whole days, but for part of a day only on the last day of the requested range.
 */
type Reader = { stored: Read; storedDays(timeZone: string): Read; close(): void };

const STEP_QUERIES_MAX = 6;

/**
 * Reads the consumption that ConsumptionJob has stored. In a replicated store group, it reads from the member that would also serve the
 * meter's raw readings.
 */
export function openStored({ site, store, clock }: { site: string; store: StoreConfig; clock: Clock }): Reader {
  let targets: Target[] | undefined;
  let hasFailed = !outputOf(store).isEmbedded;
  const read = async ([{ device, field, unit, kind }, range]: Parameters<Read>, timeZone?: string) => {
    targets ??= openTargets(store, { site, clock, signal: new AbortController().signal });
    const tags = tagsOf(site, device, field, unit);
    const nearest = targets[Math.max(0, store.group?.members.findIndex(({ url }) => url === store.url) ?? 0)];
    const member = store.group && (await nearest?.watcher?.peek(tags))?.member;
    const { watcher } = (store.group ? targets.find(({ name }) => name === member) : nearest) ?? {};
    if (watcher === undefined) return undefined;
    // Reads the job's state before and after the days, and retries if it has changed, so that the state and the days are consistent.
    for (let [attempts, before] = [3, await watcher.peek(tags)]; attempts > 0 && before.state; attempts--) {
      const days = await (timeZone && kind !== 'amount'
        ? readDays(watcher, tags, range, timeZone)
        : watcher.readSteps(tags, range));
      const after = await watcher.peek(tags);
      if (after.state === before.state) return { ...after, days };
      before = after;
    }
    return undefined;
  };
  // After an error, returns undefined so that the caller computes from raw readings. That query either succeeds on another member of the
  // store group, or reports the store's error.
  const fail = (): undefined => {
    hasFailed = true;
  };
  return {
    stored: async (...asked) => (hasFailed ? undefined : read(asked).catch(fail)),
    storedDays:
      (timeZone) =>
      async (...asked) =>
        hasFailed ? undefined : read(asked, timeZone).catch(fail),
    close: () => void targets?.map((target) => target.close()),
  };
}

/** Serves all ranges within `whole` from one read of each meter. */
export function readOnce(read: Read, whole: TimeRange): Read {
  const reads = new Map<string, ReturnType<Read>>();
  return (meter, range) =>
    range.fromMs < whole.fromMs
      ? read(meter, range)
      : reads.getOrInsertComputed(`${meter.device}:${meter.field}`, () => read(meter, whole));
}

/**
 * Reads each day's consumption as an encoded list of steps: time intervals, each with the amount consumed in it. For speed, a complete day
 * that is not flagged doubtful or unknown gets just two steps, its total import and export, which the store sums up.
 */
async function readDays(
  watcher: Watcher,
  tags: Tags,
  range: TimeRange,
  timeZone: string,
): Promise<Map<number, string>> {
  const sums = await watcher.readSums(tags, range, timeZone);
  const [days, others] = [new Map<number, string>(), [] as Span[]];
  for (const [at, [fromMs = 0, count = 0, net = 0, exported = 0, ...flags]] of sums.entries()) {
    const toMs = sums[at + 1]?.[0];
    if (at > 0 && toMs === fromMs + count * AMOUNTS.slotMs && !flags.some(Boolean)) {
      const steps = [net + exported, -exported].map((amount) => ({ fromMs, toMs, amount, isMerged: true }));
      days.set(fromMs, encodeSteps(fromMs, steps));
    } else others.push([fromMs, toMs ?? range.toMs]);
  }
  const reads = union(others, [], STEP_QUERIES_MAX).map(([fromMs, toMs]) => watcher.readSteps(tags, { fromMs, toMs }));
  for (const steps of await Promise.all(reads)) for (const day of steps) days.set(...day);
  return days;
}
