import { resolve } from 'node:path';
import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { ADMIN, type KeySummary } from '../../../core/operations/admin.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { keyHolders } from '../../clients/key-holders.ts';
import type { MeshOptions } from '../../clients/site.ts';

const STATES = { old: 'logs in with an old password', unseen: 'no login since the rotation' };

export async function keyStatus(options: MeshOptions): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  const { logins, moved, devices, ...summary } = await callGateways(endpoints, ADMIN.keyStatus);
  const holders = await keyHolders(endpoints);
  const pending = holders.filter(({ keyState }) => keyState !== summary.keyState).map(({ name }) => name);
  const lines = summaryLines(summary);
  if (pending.length > 0) lines.push(`Offline, or running with other keys: ${pending.join(', ')}.`);
  if (summary.previous.length > 0)
    lines.push(`Devices: ${moved.length} on the current key, ${devices.length} on old credentials.`);
  if (devices.length > 0) {
    const rows = devices.map(({ device, state }) => [oneLine(device), STATES[state]]);
    lines.push('', table(['DEVICE', 'STATE'], rows), '', 'Give each a new password: lattice device rotate NAME');
  }
  return printResult(options.json, { ...summary, pending, moved, devices }, lines.join('\n'));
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
