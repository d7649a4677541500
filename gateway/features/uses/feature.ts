import { serial } from '../../../core/base/structures/index.ts';
import { USES } from '../../../core/operations/uses.ts';
import { actorOf, adminAccess, type Route, router } from '../../api/index.ts';
import { defineFeature, importedAmong, type Needs } from '../../wiring/index.ts';
import { findUses, namesOf } from './dependents.ts';
import { placesOf, RENAMING, renameLocation } from './locations.ts';

/** What uses a device, metric, contact or location, and the rename of a location. */
export const uses = defineFeature({
  name: 'uses',
  needs: ['authenticator', 'collections', 'devices', 'state'],
  start: (site) => ({ routes: (app) => serve(router(app, adminAccess(site.config)), site) }),
});

function serve(route: Route, site: Needs<'authenticator' | 'collections' | 'devices' | 'state'>): void {
  const inTurn = serial();
  route(USES.find, ({ query }) => findUses(site, query));
  route(USES.rename, ({ body }, request) => inTurn(() => renameLocation(site, body, actorOf(request))));
  route(USES.locations, async () => {
    const places = await placesOf(site, site.authenticator.directory);
    const all = [...places.values()].flatMap(({ labelled }) => labelled);
    const imported = new Set(await importedAmong(site, all));
    const locations = Array.from(places.values(), ({ name, labelled, declared, usedBy }) => ({
      name,
      devices: labelled.filter((device) => site.devices.has(device) || imported.has(device)).length + declared.length,
      usedBy: namesOf([...usedBy]),
    })).sort((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true }));
    return { locations, unfinished: await site.collections.of(RENAMING).get() };
  });
}
