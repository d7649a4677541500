import { type AccountDirectory, changedRecord, scopeViewOf } from '../../../core/auth/index.ts';
import { LatticeError, phrase } from '../../../core/base/errors/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { nearNames } from '../../../core/history/index.ts';
import { renameSchema, USES } from '../../../core/operations/uses.ts';
import { locationKey, matchesWhere, parseTerm } from '../../../core/protocol/index.ts';
import { changeAccount, editDevices, LABELS } from '../../admin/index.ts';
import { adminAccess } from '../../api/index.ts';
import { movedScope, type NameChange } from '../../collections/index.ts';
import { importedAmong, type Needs } from '../../wiring/index.ts';
import { type Dependent, dependentsOf, namesOf, sentence } from './dependents.ts';

/*
 * Labels, rules and accounts cannot change in one transaction, so a rename has three passes: everything that lists the old name
 * also gets the new one, the devices move, and the old name is dropped. Wherever it stops, each rule and user has the same devices.
 */

/**
 * The KV record of the rename in progress. Only one may run at a time: two renames to the same new name would each look safe, but together
 * merge two locations, and so let a user who is limited to one see the devices of both.
 */
export const RENAMING = {
  name: 'rename',
  prefix: 'lattice/locations/v1/rename',
  head: 'lattice/locations/v1/head',
  schema: renameSchema,
};
/** Keeps a transaction within etcd's limit of 128 operations. */
const BATCH_MAX = 100;
/** Gateways learn of labels, rules and accounts separately, so each pass gets this long to reach them. */
const SETTLE = { ms: 2_000, attemptsMax: 15 };

type Rename = Output<typeof USES.rename, 'body'>;

/**
 * `labelled` lists the devices that a user has put in this location. It includes removed devices, since users who are limited to the
 * location can still see their history. `declared` lists the devices that report the location themselves, which affects neither rules nor
 * access rights.
 */
const emptyPlace = (name: string) => ({
  name,
  labelled: [] as string[],
  declared: [] as string[],
  usedBy: new Set<Dependent>(),
});
type Place = ReturnType<typeof emptyPlace>;

/** Every location with its devices and the records that use it, keyed by `locationKey`. */
export async function placesOf(
  site: Needs<'collections' | 'devices'>,
  accounts: AccountDirectory,
): Promise<Map<string, Place>> {
  const places = new Map<string, Place>();
  const at = (name?: string) =>
    name ? places.getOrInsertComputed(locationKey(name), () => emptyPlace(name)) : undefined;
  const { records } = await site.collections.of(LABELS).read();
  for (const [device, { location }] of records) at(location)?.labelled.push(device);
  for (const { device, meta } of site.devices.entries())
    if (!records.get(device)?.location) at(meta?.area?.trim())?.declared.push(device);
  for (const each of await dependentsOf(site, accounts))
    for (const { location, where = [] } of each.refs) {
      at(location)?.usedBy.add(each);
      const terms = where.filter((term) => parseTerm(term)?.key === 'location').map((term) => term.replace('!=', '='));
      for (const place of terms.length > 0 ? places.values() : [])
        if (matchesWhere(terms, '', { location: place.name })) place.usedBy.add(each);
    }
  return places;
}

function planOf(places: Map<string, Place>, { from, to, merge }: Rename, isResumed: boolean) {
  if (!isResumed && !places.has(locationKey(from))) {
    const near = nearNames(
      from,
      Array.from(places.values(), ({ name }) => name),
      false,
    );
    throw new LatticeError('USAGE', `There is no location ${from}.${near}`);
  }
  const [old = emptyPlace(from), next = emptyPlace(to)] = [from, to].map((name) => places.get(locationKey(name)));
  const all = [...new Set([...old.usedBy, ...next.usedBy])];
  const gaining = all.filter((each) => [old, next].some(({ labelled, usedBy }) => labelled[0] && !usedBy.has(each)));
  const needsMerge = gaining.length > 0 || (!isResumed && old !== next && places.has(locationKey(to)));
  const declared = merge || all.length === 0 ? old.declared : [];
  const own = `Devices that report ${from} themselves (${old.declared.length}) move only in a merge, which may add them to`;
  const warning =
    (needsMerge ? `${to} is already in use. ${sentence('A merge may add devices to', gaining)}` : '') +
    (old.declared[0] ? sentence(own, all) : '');
  return {
    moving: [...old.labelled, ...declared],
    declared,
    usedBy: namesOf([...old.usedBy]),
    needsMerge,
    warning: warning.trim(),
  };
}

/** Throws USAGE or REFUSED_FOR_SAFETY before it changes anything. After any other error, repeat it. */
export async function renameLocation(
  site: Needs<'authenticator' | 'collections' | 'devices'>,
  rename: Rename,
  actor: Record<string, string>,
) {
  const [{ collections, clock, config, devices }, { from, to, merge, dryRun }] = [site, rename];
  const [accounts, labels] = [adminAccess(config).accountSite(), collections.of(LABELS)];
  const live = site.authenticator.directory;
  const readAccounts = () => editDevices(accounts, clock, async ({ directory }) => directory, { groups: ['users'] });
  const actOf = (details: object) => ({ act: USES.rename.audit, details: { from, to, ...details, ...actor } });
  const isOld = (location = ''): boolean => location !== to && locationKey(location) === locationKey(from);

  const { moving, declared, ...plan } = await collections.of(RENAMING).transact(async (draft) => {
    const open = (await draft.all()).get('');
    if (open && (locationKey(open.from) !== locationKey(from) || open.to !== to))
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `First finish renaming ${open.from} to ${open.to}, by repeating it.`,
      );
    const plan = planOf(await placesOf(site, await readAccounts()), rename, open !== undefined);
    if (dryRun) return plan;
    if (plan.needsMerge && !merge)
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        phrase`${plan.warning} Choose another name${{ advice: ', or confirm with --merge' }}.`,
      );
    draft.act = actOf({ merge, state: 'started', usedBy: plan.usedBy.slice(0, BATCH_MAX) });
    draft.set('', { from, to });
    return plan;
  });
  const imported = await importedAmong(site, moving);
  const result = { from, to, devices: moving.filter((each) => devices.has(each)).length + imported.length, ...plan };
  if (dryRun) return result;

  const moveDependents = async (keepsFrom: boolean): Promise<void> => {
    const change: NameChange = {
      kind: 'location',
      from,
      to,
      by: actor['by'] ?? '',
      keepsFrom,
      ...(merge && { isMerge: true }),
    };
    await collections.move(change, (declaration) => declaration !== LABELS);
    const directory = await readAccounts();
    for (const { username, role, scope, passwordHash } of directory.users.values()) {
      if (!scope?.locations.some(isOld)) continue;
      // Raises the account's version by only 1 ms, so that any concurrent change wins over this write.
      const updatedMs = directory.updatedMs(username) + 1;
      const moved = { role, passwordHash, scope: movedScope(scope, change), isRemoved: false, updatedMs };
      await changeAccount(accounts, username, changedRecord(username, directory.records.get(username), moved));
    }
  };
  const moveDevices = async (unlabelled: Set<string>): Promise<void> => {
    const left = [...(await labels.read()).records]
      .flatMap(([device, { location }]) => (isOld(location) ? device : []))
      .concat([...unlabelled]);
    while (left.length > 0) {
      const batch = left.splice(0, BATCH_MAX);
      await labels.transact(async (draft) => {
        const found = await Promise.all(batch.map(async (device) => [device, await draft.get(device)] as const));
        const moved = found.filter(([device, label]) =>
          label?.location ? isOld(label.location) : unlabelled.has(device),
        );
        for (const [device, label] of moved) draft.set(device, { ...label, location: to });
        // Writes an audit entry for the move, since monthly records look up a device's past locations in the audit log.
        draft.act = { act: 'device.set', details: { devices: moved.map(([name]) => name), location: to, ...actor } };
      });
    }
  };
  const areBrokersBehind = () =>
    locationKey(from) !== locationKey(to) && scopeViewOf(live, { locations: [from], devices: [] })?.located[0];

  await moveDependents(true);
  await delay(clock, SETTLE.ms);
  // A later pass also moves a device that was given the old name meanwhile.
  for (let attempt = 0; attempt === 0 || areBrokersBehind(); attempt++) {
    if (attempt === SETTLE.attemptsMax)
      throw new LatticeError('UNREACHABLE', 'The brokers still have the old name. Repeat the rename.');
    await moveDevices(new Set(declared));
    await delay(clock, SETTLE.ms);
  }
  await moveDevices(new Set());
  await moveDependents(false);
  await collections
    .of(RENAMING)
    .change('', actOf({ state: 'done' }), (open) => (open?.from === from && open.to === to ? undefined : open));
  return result;
}
