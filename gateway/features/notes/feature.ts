import { z } from 'zod';
import { LatticeError, phrase } from '../../../core/base/errors/index.ts';
import { timeMsOf } from '../../../core/history/index.ts';
import { NOTES, type Note, noteSchema } from '../../../core/operations/notes.ts';
import { actorOf, type Route, router, writeBack } from '../../api/index.ts';
import { devicesIn } from '../../edits/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { siteViewOf } from '../export/site-view.ts';
import { Notes } from './notes.ts';

/** How far in the future a note's time may be, to allow for a browser whose clock is ahead. */
const AHEAD_MS_MAX = 300_000;

const NEEDS = [
  'authenticator',
  'collections',
  'connected',
  'decoding',
  'devices',
  'fleet',
  'settings',
  'state',
  'store',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The notes on charts and in reports. They outlast deleted readings, since they explain the gap. */
export const notes = defineFeature({
  name: 'notes',
  needs: NEEDS,
  start: (site) => ({ routes: (app) => serve(router(app), site) }),
});

type NoteSources = Needs<'authenticator' | 'collections' | 'devices' | 'fleet'>;

export function notesOf(site: NoteSources): Notes {
  return new Notes(site.collections.deps, (device) => reusedSinceMs(site, device));
}

/**
 * When a device of this name was last removed, if the name is in use again; otherwise 0. The time comes from the device's account, which
 * records a removal even while no gateway runs.
 */
function reusedSinceMs({ authenticator, clock, devices, fleet }: NoteSources, device: string): number {
  const { isRemoved, removedIssue = 0 } = authenticator.directory.records.get(devices.ownName(device)) ?? {};
  const atMs = removedIssue * 1_000;
  const isInUse = !isRemoved || (devices.entry(device)?.lastSeenMs ?? 0) >= atMs;
  // Returns 0 if another device was merged into this one after the removal. The merge brings in older notes, which must not be mistaken for
  // notes about the removed device.
  return isInUse && atMs <= clock.wallMs() && fleet.names.mergedWith(device, atMs).length === 0 ? atMs : 0;
}

function serve(route: Route, site: Given): void {
  const { config, devices, settings, store, clock } = site;
  const all = notesOf(site);
  const exists = async (device: string) =>
    devices.has(device) || (await devicesIn(store, config.site).catch((): string[] => [])).includes(device);
  route(NOTES.list, async ({ query, sees }, { identity }) => {
    const { records } = await siteViewOf(site, query.site, identity?.scope);
    const found = records?.notes(query) ?? (sees?.(query.device) === false ? [] : all.list(query));
    return (await found).filter(({ isFormer }) => !isFormer);
  });
  const note = writeBack({
    view: noteSchema.extend({ atMs: z.int().min(-8e15).max(8e15) }),
    stored: async ({ device = '', atMs, text }, { sees }) =>
      (sees?.(device) === false ? [] : await all.list({ device })).find(
        (each) => each.atMs === atMs && each.text === text && !each.isFormer,
      ),
    bodyOf: (body, { atMs }) => ({ at: atMs === undefined ? undefined : new Date(atMs).toISOString(), ...body }),
  });
  route(
    NOTES.add,
    async ({ body: { device, text, at = 'now' }, sees }, request) => {
      if (sees?.(device) === false || !(await exists(device)))
        throw new LatticeError('USAGE', (!sees && devices.warning([device])) || 'None of your devices has that name.');
      const createdAtMs = Math.floor(clock.wallMs());
      const atMs = timeMsOf(phrase`--at`, at, settings.current.timeZone, createdAtMs);
      if (atMs > createdAtMs + AHEAD_MS_MAX) throw new LatticeError('USAGE', phrase`--at must not be in the future.`);
      return all.add({ device, atMs, text, createdAtMs }, actorOf(request));
    },
    note,
  );
  route(NOTES.remove, ({ params, sees, user }, request) => {
    const isAllowed = ({ device, by }: Note) =>
      sees?.(device) !== false && (by === user || request.identity?.role === 'operator');
    return all.remove(params.id, isAllowed, actorOf(request));
  });
}
