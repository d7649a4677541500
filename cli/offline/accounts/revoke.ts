/* What commands run on a node while the gateways are down: the changes that take access away, or give it back to `operator`. */
import { resolve } from 'node:path';
import { generatePassword, hashPassword, validPassword } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { QUICK_READ } from '../../../core/operations/gateway.ts';
import { USERS } from '../../../core/operations/users.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { type AccountEditor, removeDevice } from '../../../core/site/accounts/index.ts';
import { loadEndpoints, rotatedKeys, updateKeys, withoutGrace } from '../../../core/site/local-mesh/index.ts';
import { summarizeKeys } from '../../../gateway/admin/key-status.ts';
import {
  accessOf,
  lockOutDevices,
  namesMatching,
  type Revocation,
  removeDevices,
} from '../../../gateway/admin/revocations.ts';
import * as users from '../../../gateway/admin/users.ts';
import { ownNameIn, renamedDevices } from '../../clients/device-names.ts';
import { auditedOrDeferred } from '../audit-log.ts';
import { editAccounts } from './brokers.ts';

export async function removeOne(data: string, device: string, dryRun: boolean) {
  const renamed = await renamedDevices(loadEndpoints(resolve(data)), QUICK_READ);
  const own = ownNameIn(renamed, device);
  if ((renamed.get(own) ?? own) !== device)
    throw new LatticeError('ACCOUNT_NOT_FOUND', `${device} is now named ${renamed.get(own)}.`);
  const remove = async (editor: AccountEditor) => {
    const { site, directory } = editor;
    const hasMeta = (await editor.retained([meshTopic(site, own, 'meta')])).some(({ size }) => size > 0);
    const isKnown = directory.records.get(own)?.role === 'device' || directory.lockOuts.has(own) || hasMeta;
    if (!isKnown || directory.users.has(own))
      throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(device)}.`);
    const act = { act: DEVICES.remove.audit, details: { site, device } };
    if (!dryRun) await auditedOrDeferred(data, act, () => removeDevice(editor, own));
    return { site, device, isRemoved: !dryRun };
  };
  return editAccounts(data, remove, { names: [own] });
}

interface Bulk {
  pattern?: string | undefined;
  devices?: string[];
  dryRun: boolean;
}

export function removeMany(data: string, request: Bulk) {
  return changeMany(data, request, removeDevices);
}

export async function lockOutMany(data: string, request: Bulk & Parameters<typeof accessOf>[0]) {
  const changed = await changeMany(data, request, (editor, revocation) => {
    const publish = (topic: string, payload: string) => editor.publish(topic, payload, true);
    return lockOutDevices({ site: editor.site, publish }, revocation, accessOf(request, editor.clock));
  });
  return { ...changed, skipped: [] };
}

/** Only the gateways know labels, and the devices without an account. */
async function changeMany(
  data: string,
  { pattern, devices: confirmed, dryRun }: Bulk,
  change: (editor: AccountEditor, revocation: Revocation) => Promise<void>,
) {
  if (pattern === undefined)
    throw new LatticeError(
      'UNREACHABLE',
      'The gateway did not respond. Without it, give a name or a pattern instead of --where.',
    );
  if (dryRun) io().stderr.write('The gateway did not respond: unregistered devices are not included.\n');
  const renamed = await renamedDevices(loadEndpoints(resolve(data)), QUICK_READ);
  return editAccounts(data, async (editor) => {
    const { records, lockOuts } = editor.directory;
    const owns = [...records.keys(), ...lockOuts.keys()].filter((own) => {
      const { role = 'device', isRemoved } = records.get(own) ?? {};
      return role === 'device' && !isRemoved;
    });
    const ownNames = new Map(owns.map((own) => [renamed.get(own) ?? own, own]));
    const names = confirmed ?? namesMatching(pattern, ownNames.keys());
    const devices = names.map((device) => ({ device, own: ownNames.get(device) ?? ownNameIn(renamed, device) }));
    if (!dryRun)
      await change(editor, {
        devices,
        selector: { device: pattern },
        audit: (act, action) => auditedOrDeferred(data, act, action),
      });
    return { site: editor.site, devices: names };
  });
}

export function removeUser(data: string, username: string, dryRun: boolean) {
  const remove = async (editor: AccountEditor) => {
    const record = editor.directory.records.get(username);
    // The gateway may have removed the user just before it failed.
    if (record?.isRemoved && record.role !== 'device' && !editor.directory.users.has(username))
      return { role: record.role };
    const { role } = users.userOf(editor, username);
    const act = { act: USERS.remove.audit, details: { username, role } };
    if (!dryRun) await auditedOrDeferred(data, act, () => users.removeUser(editor, resolve(data), username));
    return { role };
  };
  return editAccounts(data, remove, { names: [username] });
}

export async function resetPassword(data: string, username: string, password = generatePassword()) {
  const secret = { password, passwordHash: await hashPassword(validPassword(password)) };
  const reset = async (editor: AccountEditor) => {
    const user = users.passwordHolder(editor, username);
    const act = { act: USERS.reset.audit, details: { username, role: user.role } };
    const written = await auditedOrDeferred(data, act, () => users.setPassword(editor, resolve(data), user, secret));
    return { ...written, password, role: user.role };
  };
  return editAccounts(data, reset, { names: [username] });
}

/** Replaces the site key in the data folder, or without a `rotation` ends the grace period. The node need not run. */
export function changeKeys(data: string, act: string, rotation: { graceMs: number } | undefined) {
  return auditedOrDeferred(data, { act, details: { ...rotation } }, async () => {
    const nowMs = systemClock.wallMs();
    const keys = await updateKeys(resolve(data), (old) =>
      rotation ? rotatedKeys(old, nowMs, rotation.graceMs) : withoutGrace(old),
    );
    return summarizeKeys(keys, nowMs);
  });
}
