import type { AccountDirectory } from '../../../core/auth/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import type { USES } from '../../../core/operations/uses.ts';
import { referencesOf } from '../../../core/protocol/expression/index.ts';
import { deviceKey, isProbe, isSameText, matchesPattern } from '../../../core/protocol/index.ts';
import { type Ref, scopeRefs } from '../../collections/index.ts';
import { importedAmong, type Needs } from '../../wiring/index.ts';
import { readsField, selects } from '../alerts/core/index.ts';

/** A rule, board, user or the like, with the names that it depends on. */
export interface Dependent {
  name: string;
  refs: Ref[];
}

export const namesOf = (all: Dependent[]): string[] => all.map(({ name }) => name).sort();

/** Formats `HEAD: a, b. `, or returns an empty string if there are no dependents. */
export const sentence = (head: string, all: Dependent[]): string =>
  all[0] ? `${head}: ${namesOf(all).join(', ')}. ` : '';

/** Rejects without a quorum. */
export async function dependentsOf(
  { collections }: Needs<'collections'>,
  { users }: AccountDirectory,
): Promise<Dependent[]> {
  const records = await collections.uses();
  const found = records.flatMap(({ declaration, id, record, refs }) => {
    const { label, name = id } = Object(record);
    const titleOf = (ref: Ref) => ref.part || label || name || `for ${ref.contact ?? ref.device} ${ref.metric ?? ''}`;
    return Array.from(Map.groupBy(refs, titleOf), ([title, refs]) => ({
      name: `${declaration.name} ${title}`.trim(),
      refs,
    }));
  });
  for (const { username, scope } of users.values())
    found.push({
      name: `user ${username}`,
      refs: [...scopeRefs(scope), ...(scope?.sites ?? []).map((site) => ({ site }))],
    });
  return found;
}

function formulasOf(
  { config, state: { settings }, devices }: Needs<'devices' | 'state'>,
  isListed: (device: string) => boolean,
): Dependent[] {
  const found = new Map<string, Ref[]>();
  for (const { device, metric } of settings.formulaVersions(config.site)) {
    const formula = settings.latest(deviceKey(config.site, device))?.settings.get(metric)?.formula;
    if (formula === undefined || !isListed(device) || !devices.has(device)) continue;
    const refs = referencesOf(formula).map((input) => ({ device: input.device ?? device, metric: input.metric }));
    found.set(`formula ${metric} of ${device}`, refs);
  }
  return Array.from(found, ([name, refs]) => ({ name, refs }));
}

/**
 * Finds the rules, boards and other records that use the query's subject, and which of them would match nothing after its removal or move.
 */
export async function findUses(
  site: Needs<'authenticator' | 'collections' | 'devices' | 'state'>,
  query: Output<typeof USES.find, 'query'>,
) {
  const [{ devices, authenticator }, { metric, contact, remove, moveTo }] = [site, query];
  const [stored] = await Promise.all([dependentsOf(site, authenticator.directory), devices.labels.load()]);
  const { locationOf } = devices.labels;
  const imported = await importedAmong(site, query.devices?.split(' ') ?? []);
  const matched = new Map(imported.map((name) => [name, [name]]));
  const matching = (pattern = '*'): string[] =>
    matched.getOrInsertComputed(pattern, () => {
      if (!pattern.includes('*')) return devices.has(pattern) ? [pattern] : [];
      if (pattern !== '*') return matching().filter((name) => matchesPattern(pattern, name));
      const logins = Array.from(authenticator.directory.records.keys(), (own) => devices.nameOf(own));
      return [...devices.names(), ...logins.filter(devices.hasLogin)].filter((name) => !isProbe(name));
    });
  const named = query.devices?.split(' ').flatMap((each) => matching(each)) ?? [];
  const asked = query.where ? await devices.matching(query.where) : named;
  const chosen = new Set(asked);

  const covers = (ref: Ref, device: string, location?: string, isField = (_: string) => true): boolean => {
    const selector = {
      devices: [ref.device ?? '*'],
      exclude: ref.exclude ?? [],
      locations: [ref.location ?? []].flat(),
      where: ref.where,
    };
    const facts = { ...(ref.where && devices.factsOf(device)), location };
    if (ref.site || ref.contact || !selects(selector, device, facts)) return false;
    const name = ref.metric ?? ref.anyOf;
    // A reference that names both the device and the metric matches even before the device has reported that metric.
    if (name === undefined || (ref.metric && ref.device === device)) return isField(name ?? '');
    const [entry, input] = [devices.entry(device), { metric: name, ...(ref.anyOf && { isQuantity: true as const }) }];
    return Object.keys(entry?.metrics ?? {}).some((field) => isField(field) && readsField(input, field, entry ?? {}));
  };
  const isAsked = (field: string): boolean => isSameText(field, metric ?? field);
  const isUsing = (ref: Ref): boolean =>
    contact ? ref.contact === contact : asked.some((device) => covers(ref, device, locationOf(device), isAsked));
  const remains = (ref: Ref): boolean => {
    if (contact) return (ref.contact ?? contact) !== contact;
    const isLeft = (device: string): boolean =>
      chosen.has(device)
        ? covers(ref, device, moveTo ?? locationOf(device), (field) => !(remove && isAsked(field)))
        : covers(ref, device, locationOf(device));
    return ref.site !== undefined || matching(ref.device).some(isLeft);
  };

  const formulas = formulasOf(site, (device) => metric !== undefined || !chosen.has(device));
  const using = [...stored, ...formulas].filter(({ refs }) => refs.some(isUsing));
  const isChange = remove || moveTo !== undefined;
  const losing = using.filter(({ refs }) => isChange && refs.some((ref) => isUsing(ref) && !remains(ref)));
  const { some = [], none = [] } = Object.groupBy(losing, ({ refs }) => (refs.some(remains) ? 'some' : 'none'));
  const warning = sentence('Left with nothing by this change', none) + sentence('Left incomplete', some);
  return { usedBy: namesOf(using), warning: warning.trim() };
}
