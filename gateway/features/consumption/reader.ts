import type { ExportSite } from '../../../core/history/index.ts';
import { outputOf, type StoreConfig } from '../../../core/store-client/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import { openTargets, type Target, tagsOf } from './targets.ts';

type Reader = Pick<ExportSite, 'stored'> & { close(): void };

/** Reads what the job has stored. In a group, it uses the member from which a query would get the meter's readings. */
export function openStored({ site, store, clock }: { site: string; store: StoreConfig; clock: Clock }): Reader {
  let targets: Target[] | undefined;
  let hasFailed = !outputOf(store).isEmbedded;
  const read: NonNullable<Reader['stored']> = async ({ device, field, unit }, range) => {
    targets ??= openTargets(store, { site, clock, signal: new AbortController().signal });
    const request = { tags: tagsOf(site, device, field, unit), action: 'peek' } as const;
    const nearest = targets[Math.max(0, store.group?.members.findIndex(({ url }) => url === store.url) ?? 0)];
    const member = store.group && (await nearest?.watcher?.ask(request))?.member;
    const { watcher } = (store.group ? targets.find(({ name }) => name === member) : nearest) ?? {};
    if (watcher === undefined) return undefined;
    // The days belong to a state only if the job did not save another while they were read.
    for (let [attempts, before] = [3, await watcher.ask(request)]; attempts > 0 && before.state; attempts--) {
      const [days, after] = [await watcher.readSteps(request.tags, range), await watcher.ask(request)];
      if (after.state === before.state) return { ...after, days };
      before = after;
    }
    return undefined;
  };
  // The caller then computes from readings, which survives the failure of a member, or reports the store's error.
  const fail = (): undefined => {
    hasFailed = true;
  };
  return {
    stored: async (...asked) => (hasFailed ? undefined : read(...asked).catch(fail)),
    close: () => void targets?.map((target) => target.close()),
  };
}
