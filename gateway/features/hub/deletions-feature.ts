import { LatticeError } from '../../../core/errors/index.ts';
import { timeMsOf } from '../../../core/history/index.ts';
import { HUB, hubDeletionSchema } from '../../../core/operations/hub.ts';
import { adminAccess, auditedRequest, router } from '../../api/index.ts';
import type { Feature, Site } from '../../wiring/index.ts';
import type { Deletions } from './deletions/deletions.ts';
import { hub } from './feature.ts';

/** The routes by which a hub's operator lists and undoes the deletions of its sites. */
export const hubDeletions: Feature = {
  name: 'hub-deletions',
  start: (site) => ({
    routes(app) {
      const route = router(app, adminAccess(site.config));
      route(HUB.deletions, async ({ query }) => ({
        deletions: (await select(site, query.site, query.since)).found.map((one) => hubDeletionSchema.parse(one)),
      }));
      route(HUB.undo, async ({ body: { id, site: name, since } }, request) => {
        if (id ? since : !name || !since)
          throw new LatticeError('USAGE', "Give a deletion's id, or --site and --since.");
        const { deletions, found } = await select(site, name, since);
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
    },
  }),
};

async function select({ features, decoding, clock }: Site, name?: string, since?: string) {
  const sinceMs = since === undefined ? 0 : timeMsOf('--since', since, decoding.timeZone, clock.wallMs());
  const loaded = features.get(hub)?.current ?? (await features.get(hub)?.refresh());
  if (name !== undefined && !loaded?.members.get(name))
    throw new LatticeError('USAGE', `This hub has no site ${name}.`);
  const deletions = loaded?.parts.find((part): part is Deletions => 'undo' in part);
  return { deletions, found: deletions?.list(name, sinceMs) ?? [] };
}
