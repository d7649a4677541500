import { LatticeError } from '../../../core/errors/index.ts';
import { timeRangeOf } from '../../../core/history/index.ts';
import { HUB_HISTORY } from '../../../core/operations/hub-history.ts';
import { adminAccess, auditedRequest, router } from '../../api/index.ts';
import type { Feature, Site } from '../../wiring/index.ts';
import { uplink } from './feature.ts';
import type { HistorySource } from './history/source.ts';

/** The routes by which a site sends its earlier history to its hub. */
export const hubHistory: Feature = {
  name: 'hub-history',
  start: (site) => ({
    onImported: () => check(site),
    routes(app) {
      const route = router(app, adminAccess(site.config));
      route(HUB_HISTORY.get, async () => (await historyOf(site)).progress);
      route(HUB_HISTORY.check, () => {
        check(site);
        return {};
      });
      route(HUB_HISTORY.backfill, async ({ body: { from, accept = false } }, request) => {
        const { fromMs } = timeRangeOf({ from }, site.decoding.timeZone, site.clock.wallMs());
        const history = await historyOf(site);
        const work = async () => (accept ? history.acceptDifferences() : history.backfill(fromMs));
        await auditedRequest(site.admin, request, { fromMs, accept }, work);
        return history.progress;
      });
    },
  }),
};

function check({ features }: Site): void {
  features.get(uplink)?.current?.history?.noteChanged();
}

async function historyOf({ features }: Site): Promise<HistorySource> {
  const link = features.get(uplink)?.current ?? (await features.get(uplink)?.refresh());
  if (link === undefined) throw new LatticeError('USAGE', 'This site is not connected to a hub.');
  const { history } = link;
  if (history === undefined)
    throw new LatticeError('USAGE', "This site's store is write-only, so it has no history to send.");
  return history;
}
