import { type Scope, scopeSchema } from '../../core/auth/index.ts';
import { locationKey } from '../../core/protocol/index.ts';
import { type Collection, type Draft, isSame } from './collection.ts';
import type { Declaration, NameChange, Ref } from './declaration.ts';

/** The most records that one transaction changes, which keeps it within etcd's limit of 128 operations. */
const BATCH_MAX = 25;

const deviceIn = (id: string): string => id.split('/')[0] as string;

export function refsOf<T>({ refs, isKeyedByDevice }: Declaration<T>, record: T, id: string): Ref[] {
  const own = isKeyedByDevice ? deviceIn(id) : undefined;
  return (refs?.(record, id) ?? [{}])
    .map(({ site, device = own, metric, location, contact, exclude, where, anyOf, part }) => {
      return { site, device, metric, location, contact, exclude, where, anyOf, part };
    })
    .filter((ref) => Object.values(ref).some(Boolean));
}

export const scopeRefs = (scope: Scope | undefined): Ref[] =>
  scope ? [...scope.devices.map((device) => ({ device })), ...scope.locations.map((location) => ({ location }))] : [];

/**
 * Applies a location's rename to a user's scope. The rename's first step (`keepsFrom`) lists both the old and the new name. If that would
 * exceed the scope's size limit, the scope stays unchanged until the last step replaces the old name.
 */
export function movedScope(scope: Scope | undefined, { kind, from, to, keepsFrom }: NameChange): Scope | undefined {
  if (scope === undefined || kind !== 'location') return scope;
  const moved = (name: string) => (locationKey(name) !== locationKey(from) ? name : keepsFrom ? [name, to] : to);
  return scopeSchema.safeParse({ ...scope, locations: [...new Set(scope.locations.flatMap(moved))] }).data ?? scope;
}

/** Replaces the old name with the new one in a collection's records after a rename or merge. Idempotent. Skips damaged records. */
export async function followName<T>(collection: Collection<T>, change: NameChange): Promise<void> {
  const { refs, moved, moveDetails, isKeyedByDevice, merged = (record, own) => own ?? record } = collection.declaration;
  const { kind, from, to, by, site, isMerge, keepsFrom } = change;
  if (from === to || !(moved || ((refs || isKeyedByDevice) && !keepsFrom))) return;
  const isFrom = (name = '') => (kind === 'location' ? locationKey(name) === locationKey(from) : name === from);
  const next = (id: string, record: T, all: T[]): [string, T] => {
    const after = moved ? moved(record, change, all) : structuredClone(record);
    if (!moved) for (const ref of refs?.(after, id) ?? []) if (ref.site === site && isFrom(ref[kind])) ref[kind] = to;
    const isRekeyed = isKeyedByDevice && kind === 'device' && !site && deviceIn(id) === from;
    return [isRekeyed ? to + id.slice(from.length) : id, after];
  };
  const { records } = await collection.read();
  const all = [...records.values()];
  const ids = [...records].flatMap((entry) => (isSame(next(...entry, all), entry) ? [] : entry[0]));
  await changeEach(collection, ids, { from, to, by }, async (draft, id, record) => {
    const [newId, renamed] = next(id, record, moved ? [...(await draft.all()).values()] : []);
    const own = await draft.get(newId);
    const after = newId === id ? renamed : isMerge ? merged(renamed, own) : { ...own, ...renamed };
    draft.set(id, undefined);
    draft.set(newId, after);
    return moveDetails?.(after, newId, change);
  });
}

export type Release = 'removed' | 'reused';

/**
 * Updates or deletes a device's records after the device was removed or its name was given to another device, by calling the collection's
 * `removed` or `reused` hook. Idempotent.
 */
export async function releaseName<T>(collection: Collection<T>, device: string, event: Release) {
  const next = collection.declaration[event];
  if (next === undefined) return;
  const ids = [...(await collection.read({}, device)).records.keys()].filter((id) => deviceIn(id) === device);
  await changeEach(collection, ids, { device, event }, async (draft, id, record) => {
    draft.set(id, next(record));
    return undefined;
  });
}

async function changeEach<T>(
  collection: Collection<T>,
  ids: string[],
  details: Record<string, string>,
  change: (draft: Draft<T>, id: string, record: T) => Promise<object | undefined>,
): Promise<void> {
  const { moveAct: act = 'record.move', moveDetails, isKeyedByDevice } = collection.declaration;
  while (ids.length > 0) {
    const batch = ids.splice(0, isKeyedByDevice && !moveDetails ? BATCH_MAX : 1);
    await collection.transact(async (draft) => {
      draft.act = { act, details: { ...(batch[0] && { name: batch.join() }), ...details } };
      for (const id of batch) {
        const record = await draft.get(id);
        if (record !== undefined) Object.assign(draft.act.details, await change(draft, id, record));
      }
    });
  }
}
