import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import { overrideText } from '../../core/operations/settings.text.ts';
import { SETTINGS, type SettingName, type SettingsChange, type SettingsView } from '../../core/operations/settings.ts';
import { assertRevision, Collection, type CollectionDeps, type Declaration, revisionOf } from '../collections/index.ts';
import type { LiveSettings } from './live-settings.ts';
import { KEYS } from './record.ts';

const FORMER_ZONES_MAX = 8;

/** Declares the site's settings as a KV store collection. `schema` accepts anything, since `recordOf` validates each setting on reading. */
export const SITE_SETTINGS: Declaration = {
  name: 'site setting',
  prefix: KEYS.value(''),
  head: KEYS.head,
  schema: z.unknown(),
  refs: (value, name) => (name === 'notify' ? [{ contact: String(value) }] : []),
};

/**
 * Returns the new retention in days if the change shortens it. Throws USAGE if the change conflicts with a value in settings.yaml. An equal
 * value is accepted, so that a user can save a setting first and then remove it from the file, and it applies throughout.
 */
export function checkChange({ settings, saved, overrides }: SettingsView, change: SettingsChange): number | undefined {
  const override = overrides.find(({ name, value }) => (change[name] ?? value) !== value);
  if (override !== undefined) throw new LatticeError('USAGE', overrideText(override, saved));
  const [before, after] = [settings.retentionDays, change.retentionDays];
  return typeof after === 'number' && (typeof before !== 'number' || after < before) ? after : undefined;
}

/**
 * Commits a change to the site's settings together with its audit entry. Throws USAGE if the change conflicts with settings.yaml, and
 * REFUSED_FOR_SAFETY if it shortens the retention without `confirm`.
 */
export async function changeSettings(
  options: CollectionDeps & { settings: LiveSettings },
  { confirm, ...change }: SettingsChange,
  actor: Record<string, string>,
  revision?: string,
): Promise<SettingsView> {
  const { settings, clock } = options;
  if (change.timeZone !== undefined) await settings.saveFirstZone();
  await new Collection(SITE_SETTINGS, options).transact(async (draft, guard) => {
    await guard(KEYS.head);
    const record = await settings.read();
    assertRevision(revision, revisionOf(record.saved));
    if (checkChange(settings.view(record), change) !== undefined && !confirm)
      throw new LatticeError('REFUSED_FOR_SAFETY', 'A shorter retention deletes readings, and must be confirmed.');
    const old = (name: string) => record.saved[name as SettingName] ?? null;
    const changed = Object.entries(change).flatMap(([name, value]) =>
      value === undefined || (isDeepStrictEqual(value, old(name)) && !record.unreadable.includes(name))
        ? []
        : [[name, value] as const],
    );
    for (const [name, value] of changed) draft.set(name, value ?? undefined);
    const after = Object.fromEntries(changed);
    if ('timeZone' in after) {
      const former = { timeZone: record.saved.timeZone, untilMs: Math.floor(clock.wallMs()) };
      const value = JSON.stringify([...record.formerZones, former].slice(-FORMER_ZONES_MAX));
      draft.writes.push({ op: 'put', key: KEYS.formerZones, value });
    }
    const before = Object.fromEntries(changed.map(([name]) => [name, old(name)]));
    draft.act = { act: SETTINGS.set.audit, details: { ...after, before, ...actor } };
  });
  return settings.view(await settings.read());
}
