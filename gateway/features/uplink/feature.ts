import type { FastifyInstance } from 'fastify';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { timeRangeOf } from '../../../core/history/index.ts';
import { HUB, HUB_KEYS, type UplinkStatus } from '../../../core/operations/hub.ts';
import { HUB_HISTORY } from '../../../core/operations/hub-history.ts';
import { actorOf, adminAccess, auditedRequest, router } from '../../api/index.ts';
import { defineFeature, type Feature, type Needs, type OnDemand, onDemand } from '../../wiring/index.ts';
import type { HistorySource } from './history/source.ts';
import { type SourceFactory, UPLINK_NEEDS } from './source.ts';
import type { Uplink } from './uplink.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    uplink: OnDemand<Uplink>;
  }
}

const load = () => import('./enrolment.ts');

export const uplinkWith = (sources?: readonly SourceFactory[]): Feature =>
  defineFeature({
    name: 'uplink',
    needs: UPLINK_NEEDS,
    start(site) {
      const loaded = onDemand(site, HUB_KEYS.uplink, async (value) => (await load()).uplinkOf(site, value, sources));
      loaded.provides = { uplink: loaded };
      loaded.routes = (app) => serve(app, site, loaded);
      loaded.onEdit = ({ kind }) => kind === 'import' && loaded.current?.history?.noteChanged();
      return loaded;
    },
  });

/** Sends this site's data to its hub. It loads when the site connects to one. */
export const uplink = uplinkWith();

function serve(app: FastifyInstance, site: Needs<'admin' | 'decoding' | 'state'>, loaded: OnDemand<Uplink>): void {
  const route = router(app, adminAccess(site.config));
  const status = async (): Promise<UplinkStatus> => (await loaded.refresh())?.describe() ?? { state: 'none' };
  route(HUB.uplink, () => loaded.current?.describe() ?? status());
  route(HUB.connect, async ({ body }, request) => {
    await (await load()).connect(site, body.token, actorOf(request), loaded.current?.describe().state);
    return status();
  });
  route(HUB.disconnect, async (_input, request) => {
    await (await load()).disconnect(site, actorOf(request));
    return status();
  });
  route(HUB_HISTORY.get, async () => (await historyOf(loaded)).progress);
  route(HUB_HISTORY.check, () => {
    loaded.current?.history?.noteChanged();
  });
  route(HUB_HISTORY.backfill, async ({ body: { from, accept = false } }, request) => {
    const { fromMs } = timeRangeOf({ from }, site.decoding.timeZone, site.clock.wallMs());
    const history = await historyOf(loaded);
    const work = async () => (accept ? history.acceptDifferences() : history.backfill(fromMs));
    await auditedRequest(site.admin, request, { fromMs, accept }, work);
    return history.progress;
  });
}

async function historyOf(loaded: OnDemand<Uplink>): Promise<HistorySource> {
  const link = loaded.current ?? (await loaded.refresh());
  if (link === undefined) throw new LatticeError('USAGE', 'This site is not connected to a hub.');
  const { history } = link;
  if (history === undefined)
    throw new LatticeError('USAGE', "This site's store is write-only, so it has no history to send.");
  return history;
}
