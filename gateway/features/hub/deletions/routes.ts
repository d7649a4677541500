import { LatticeError, phrase } from '../../../../core/base/errors/index.ts';
import { timeMsOf } from '../../../../core/history/index.ts';
import { HUB, hubDeletionSchema } from '../../../../core/operations/hub.ts';
import { auditedRequest, type Route } from '../../../api/index.ts';
import type { Needs, OnDemand } from '../../../wiring/index.ts';
import type { ReceiverContext } from '../receiver.ts';
import type { Deletions } from './deletions.ts';

type Hub = Pick<OnDemand<ReceiverContext>, 'current' | 'refresh'>;

/** The routes by which a hub's operator lists and undoes the deletions that connected sites have made in their data on the hub. */
export function deletionRoutes(route: Route, site: Needs<'admin' | 'decoding'>, hub: Hub): void {
  route(HUB.deletions, async ({ query }) => ({
    deletions: (await select(site, hub, query.site, query.since)).found.map((one) => hubDeletionSchema.parse(one)),
  }));
  route(HUB.undo, async ({ body: { id, site: name, since } }, request) => {
    if (id ? since : !name || !since)
      throw new LatticeError('USAGE', phrase`Give a deletion's id, or --site and --since.`);
    const { deletions, found } = await select(site, hub, name, since);
    const chosen = found.filter((one) => (id ? one.id === id : one.state !== 'undone'));
    if (id && chosen.length === 0)
      throw new LatticeError('USAGE', `This hub has no deletion ${id}. It keeps each for 30 days.`);
    const undone = [];
    for (const one of chosen)
      undone.push(
        await auditedRequest(site.admin, request, { name: one.site, id: one.id }, () =>
          (deletions as Deletions).undo(one),
        ),
      );
    return { undone };
  });
}

async function select({ decoding, clock }: Needs<'decoding'>, hub: Hub, name?: string, since?: string) {
  const sinceMs = since === undefined ? 0 : timeMsOf(phrase`--since`, since, decoding.timeZone, clock.wallMs());
  const loaded = hub.current ?? (await hub.refresh());
  if (name !== undefined && !loaded?.members.get(name))
    throw new LatticeError('USAGE', `This hub has no site ${name}.`);
  const deletions = loaded?.parts.find((part): part is Deletions => 'undo' in part);
  return { deletions, found: deletions?.list(name, sinceMs) ?? [] };
}
