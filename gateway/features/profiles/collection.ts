import { PROFILES, type Profile, profileSchema } from '../../../core/operations/profiles.ts';
import { referencesOf, renameDevice } from '../../../core/protocol/expression/index.ts';
import type { Declaration, NameChange } from '../../collections/index.ts';
import { selectorOf } from '../../metrics/index.ts';
import { movedLocations, movedSelector } from '../alerts/core/index.ts';

export const PROFILE_RECORDS: Declaration<Profile> = {
  name: 'profile',
  prefix: 'lattice/profiles/v1/profiles/',
  head: 'lattice/profiles/v1/head',
  schema: profileSchema,
  // A pattern is a standing order, so a profile depends only on the devices that it names.
  refs: ({ devices = [], metrics = {} }) => [
    ...devices.filter((device) => !device.includes('*')).map((device) => ({ device })),
    ...Object.values(metrics).flatMap(({ formula }) =>
      formula ? referencesOf(formula).filter((input) => input.device) : [],
    ),
  ],
  moved,
  moveAct: PROFILES.set.audit,
  example: ({ device }) => ({ name: 'example', devices: [device], shadow: { intervalMs: 1_000 } }),
};

/** A renamed device keeps its profiles, as it keeps its alert rules. */
function moved(profile: Profile, change: NameChange): Profile {
  const { kind, from, to, site, isMerge } = change;
  if (site !== undefined) return profile;
  const [before, after] = [selectorOf(profile), structuredClone(profile)];
  const selector = kind === 'location' ? movedLocations(before, change) : movedSelector(before, from, to, isMerge);
  for (const key of ['devices', 'exclude', 'where'] as const)
    if (selector[key]?.join() !== before[key]?.join()) after[key] = [...new Set(selector[key])];
  for (const setting of kind === 'device' ? Object.values(after.metrics ?? {}) : [])
    if (setting.formula?.includes(from)) setting.formula = renameDevice(setting.formula, from, to);
  return after;
}
