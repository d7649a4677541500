import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/base/errors/index.ts';
import {
  ATTRIBUTES_MAX,
  type DeviceFacts,
  type DeviceLabel,
  type DeviceLabels,
  type DeviceSettings,
  deviceSettingsSchema,
  secretAttributes,
  secretText,
} from '../../core/protocol/index.ts';
import type { Act } from '../cluster/audit-log/index.ts';
import type { Operation } from '../cluster/coordination/index.ts';
import { Collection, type CollectionDeps, type Declaration, recordIn } from '../collections/index.ts';

export const LABELS_ROOT = 'lattice/labels/';
export const LABELS_PREFIX = `${LABELS_ROOT}devices/`;
export const HEAD_KEY = `${LABELS_ROOT}changed`;

/**
 * The KV collection of device labels, locations and silence limits. A record outlives the removal of its device, so that rules that select
 * by location still cover a sensor that is added again under the same name.
 */
export const LABELS: Declaration<DeviceSettings> = {
  name: 'label',
  prefix: LABELS_PREFIX,
  head: HEAD_KEY,
  schema: deviceSettingsSchema,
  refs: (label) => [label],
  isKeyedByDevice: true,
  merged: (moved, own) => withChange(moved, own, Number.POSITIVE_INFINITY),
  moveAct: 'device.set',
  moveDetails: (label, device) => ({ device, ...shown(label), ...attributesOf(label) }),
  isSaved: true,
  auditsUnchanged: true,
};

const shown = ({ label, location }: DeviceLabel = {}) => ({ ...(label && { label }), ...(location && { location }) });

const attributesOf = ({ attributes }: DeviceSettings = {}) => attributes && { attributes };

const factsIn = ({ location, attributes }: DeviceSettings = {}): DeviceFacts => ({ location, attributes });

const withoutEmpty = <T extends object>(all: T): T =>
  Object.fromEntries(Object.entries(all).filter(([, value]) => value)) as T;

/** Merges a change into a device's settings. An empty text or null clears its field. Throws USAGE for too many attributes. */
export function withChange(
  known: DeviceSettings = {},
  change: DeviceSettings = {},
  max = ATTRIBUTES_MAX,
): DeviceSettings {
  const attributes = withoutEmpty({ ...known.attributes, ...change.attributes });
  const count = Object.keys(attributes).length;
  if (count > max && count > Object.keys(known.attributes ?? {}).length)
    throw new LatticeError('USAGE', `A device may have ${max} attributes.`);
  return withoutEmpty({ ...known, ...change, attributes: count > 0 ? attributes : undefined });
}

export const labelIn = (value?: string): DeviceLabel => shown(recordIn(LABELS, value));

/**
 * Returns only the revision if it is still `knownRevision`, or else the labels: all, or those of the devices that `select` names. Rejects
 * with the KV store's errors.
 */
export async function readLabels(
  deps: CollectionDeps,
  knownRevision?: number,
  hasAttributes = false,
  select?: (revision: number) => string[] | undefined,
): Promise<DeviceLabels> {
  const revision = (await deps.group.get(HEAD_KEY))?.modRevision ?? 0;
  if (revision === knownRevision) return { revision };
  const [collection, names] = [new Collection(LABELS, deps), select?.(revision)];
  const readOne = async (device: string) => [device, (await collection.get(device)) ?? {}] as const;
  const records = names ? new Map(await Promise.all(names.map(readOne))) : (await collection.read()).records;
  const labels: DeviceLabels['labels'] = Array.from(records, ([device, label]) => [device, shown(label)]);
  const found = { revision, labels, ...(names && { isPartial: true }) };
  if (!hasAttributes) return found;
  return {
    ...found,
    attributes: [...records].flatMap(([device, { attributes }]) => (attributes ? [[device, attributes]] : [])),
  };
}

/** Returns further writes to commit together with a change of location. */
export type WritesOfMove = (change: { device: string; before: DeviceFacts; after: DeviceFacts }) => Operation[];

/** The outcome of a change. Its audit entry has the resulting label and location, and the attributes that the change names. */
export function labelChange(
  device: string,
  known: DeviceSettings | undefined,
  change: DeviceSettings,
  writesOfMove: WritesOfMove,
) {
  const [secret] = secretAttributes(change.attributes);
  if (secret !== undefined) throw new LatticeError('USAGE', `${secretText(secret)}.`);
  const after = withChange(known, change);
  const limit = change.silentAfterMs !== undefined && { silentAfterMs: change.silentAfterMs ?? 'auto' };
  const [from, to] = [factsIn(known), factsIn(after)];
  return {
    after: Object.keys(after).length > 0 ? after : undefined,
    entry: { device, ...shown(after), ...limit, ...attributesOf(change) },
    writes: isDeepStrictEqual(from, to) ? [] : writesOfMove({ device, before: from, after: to }),
  };
}

export async function changeLabel(
  deps: CollectionDeps,
  device: string,
  change: DeviceSettings,
  { act, details }: Act,
  writesOfMove: WritesOfMove = () => [],
) {
  const saved = await new Collection(LABELS, deps).change(device, undefined, (known, draft) => {
    const { after, entry, writes } = labelChange(device, known, change, writesOfMove);
    draft.act = { act, details: { ...details, ...entry } };
    draft.writes.push(...writes);
    return after;
  });
  const { silentAfterMs, attributes } = (saved ?? {}) as DeviceSettings;
  return { ...shown(saved), silentAfterMs, attributes };
}
