import { type AccountChange, type AccountDirectory, mergeGrants, parentsOf } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { isHttpKind } from '../../../core/inputs/index.ts';
import type { BatchRow, RowOutcome } from '../../../core/operations/device-batches.ts';
import { type DeviceSettings, isProbe } from '../../../core/protocol/index.ts';
import { type AccountEditor, additionOf, assertName } from '../../../core/site/accounts/index.ts';
import { grantsOfRow, kindOfAccount, withChange } from '../../admin/index.ts';
import type { Needs } from '../../wiring/index.ts';

export interface RowPlan {
  outcome: RowOutcome;
  /** Set if the account changes. */
  account?: { name: string; change: AccountChange };
  /** The settings afterwards, if they change. */
  settings?: DeviceSettings;
}

interface Sources extends Needs<'devices' | 'fleet'> {
  directory: AccountDirectory;
  /** Undefined if every row has the kind `none`. */
  editor: AccountEditor | undefined;
  issue: number;
}

function refuse(message: string): never {
  throw new LatticeError('USAGE', message);
}

const fieldsOf = ({ attributes, ...others }: DeviceSettings = {}): Map<string, string> =>
  new Map(Object.entries({ ...others, ...attributes }).map(([field, value]) => [field, String(value)]));

/** Decides what a row changes, given the device's present settings. Throws a LatticeError if the row is invalid. */
export function planRow(sources: Sources, { device, kind, ...change }: BatchRow, known?: DeviceSettings): RowPlan {
  const { devices, fleet, directory, editor, issue } = sources;
  assertName(device);
  if (isProbe(device)) refuse(`The name ${device} is reserved.`);
  if (directory.users.has(device)) refuse(`There is a user named ${device}.`);
  const own = devices.ownName(device);
  const record = directory.records.get(own);
  const isUnsaved = record?.isRemoved === false && record.isUnsaved === true && own === device;
  const hasLogin = !isUnsaved && record?.isRemoved === false && devices.nameOf(own) === device;
  const exists = hasLogin || (!isUnsaved && devices.entry(device) !== undefined);
  const successor = exists ? undefined : fleet.names.successorOf(device);
  if (successor !== undefined) refuse(`${device} is now named ${successor}. Use that name.`);

  const after = withChange(known, change);
  const [before, wanted] = [fieldsOf(known), fieldsOf(after)];
  const changes = [...new Set([...before.keys(), ...wanted.keys()])]
    .map((field) => ({ field, from: before.get(field) ?? '', to: wanted.get(field) ?? '' }))
    .filter(({ from, to }) => from !== to);
  const outcome: RowOutcome = { device, action: changes.length > 0 ? 'update' : 'unchanged', changes };
  const plan: RowPlan = { outcome, ...(changes.length > 0 && { settings: after }) };

  const isHub = (name: string): boolean => !!directory.records.get(name)?.acl?.publish?.length;
  const from = hasLogin ? kindOfAccount(own, record) : 'none';
  const to = kind ?? (exists || parentsOf(own).some(isHub) ? 'none' : 'lattice');
  if (to === 'none' || to === from || editor === undefined) {
    if (!exists && changes.length > 0) outcome.note = 'no login; listed once it reports';
    return plan;
  }
  const acl = grantsOfRow(to, own);
  if (hasLogin) {
    if (from === 'none' || isHttpKind(from) || isHttpKind(to))
      refuse(`${device} needs another login to become ${to}. Remove the device first, or leave its kind empty.`);
    const [former, present] = [grantsOfRow(from, own), mergeGrants(record.acl ?? {})];
    for (const key of ['publish', 'subscribe'] as const)
      present[key] = present[key].filter((filter) => !former[key].includes(filter));
    const isReceiver = to === 'openmqttgateway' && { isReceiver: true };
    plan.account = {
      name: own,
      change: { role: 'device', isRemoved: false, acl: mergeGrants(present, acl), ...isReceiver },
    };
    outcome.action = 'update';
  } else {
    const options = { acl, ownName: own, kind: to, httpKind: isHttpKind(to) ? to : undefined, isUnsaved };
    plan.account = { name: own, change: additionOf(editor, device, options, isUnsaved ? record.issue : issue) };
    Object.assign(outcome, { action: 'add', hasNewLogin: true });
    if (record?.isRemoved) outcome.note = 'removed earlier; gets its history back';
  }
  editor.recordsAfter([[own, plan.account.change]]);
  changes.unshift({ field: 'kind', from: hasLogin ? from : '', to });
  return plan;
}
