import { oneLine, table } from '../../../core/command/output.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { ADMIN, type KeySummary } from '../../../core/operations/admin.ts';
import { AccountAdmin, type AccountOptions } from '../../clients/account-admin.ts';
import { allDevices } from '../../clients/device-view.ts';
import { keyHolders } from '../../clients/key-holders.ts';

interface OldDevice {
  device: string;
  /** `old`: its last login used a previous key. `unseen`: it has not logged in under its own name since the rotation. */
  state: 'old' | 'unseen';
}

const STATES = { old: 'logs in with an old password', unseen: 'no login since the rotation' };

export function keyStatus(options: AccountOptions): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    const { endpoints } = admin;
    const { logins, ...summary } = await callGateways(endpoints, ADMIN.keyStatus);
    const holders = await keyHolders(endpoints);
    const pending = holders.filter(({ keyState }) => keyState !== summary.keyState).map(({ name }) => name);
    const { moved, devices } = await sortDevices(admin, summary, new Map(logins));
    const lines = summaryLines(summary);
    if (pending.length > 0) lines.push(`Offline, or running with other keys: ${pending.join(', ')}.`);
    if (summary.previous.length > 0)
      lines.push(`Devices: ${moved.length} on the current key, ${devices.length} on old credentials.`);
    if (devices.length > 0) {
      const rows = devices.map(({ device, state }) => [oneLine(device), STATES[state]]);
      lines.push('', table(['DEVICE', 'STATE'], rows), '', 'Give each a new password: lattice device rotate NAME');
    }
    return { json: { ...summary, pending, moved, devices }, text: lines.join('\n') };
  });
}

export function summaryLines({ keyId, previous }: KeySummary): string[] {
  return [
    `The site key is ${keyId}${previous.length === 0 ? '; it has never been rotated' : ''}.`,
    ...previous.map(
      (key) =>
        `It replaced ${key.keyId} (${key.replacedAt}), whose device passwords ${key.isInGrace ? `work until ${key.graceUntil}` : 'are refused'}.`,
    ),
  ];
}

async function sortDevices(
  admin: AccountAdmin,
  { keyId, previous }: KeySummary,
  logins: ReadonlyMap<string, string>,
): Promise<{ moved: string[]; devices: OldDevice[] }> {
  const moved: string[] = [];
  const devices: OldDevice[] = [];
  if (previous[0] === undefined) return { moved, devices };
  const replacedMs = Date.parse(previous[0].replacedAt);
  const { records, users } = admin.directory;
  const known = new Map(
    (await allDevices({ data: admin.endpoints.dataDir })).map(({ device, account }) => [device, account]),
  );
  for (const device of [...new Set([...known.keys(), ...logins.keys()])].sort()) {
    const [record, account, login] = [records.get(device), known.get(device), logins.get(device)];
    const isGone = account === 'locked-out' || (account === undefined && record?.isRemoved === true);
    // Also skips users, and devices that publish through another account: neither depends on the site key.
    if (isGone || users.has(device) || (account === 'none' && login === undefined)) continue;
    if (login === keyId || (record?.issue ?? 0) * 1_000 > replacedMs) moved.push(device);
    else devices.push({ device, state: previous.some((key) => key.keyId === login) ? 'old' : 'unseen' });
  }
  return { moved, devices };
}
