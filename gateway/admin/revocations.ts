/* Removes or locks out many devices. The gateway does this, and so does a command while the gateways are down. */

import { LatticeError } from '../../core/base/errors/index.ts';
import { chunksOf } from '../../core/base/structures/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { matchesPattern, nearNames } from '../../core/history/index.ts';
import { type DeviceAccess, meshTopic } from '../../core/protocol/index.ts';
import { type AccountEditor, publishRemovals, revokeDevices, untilIssue } from '../../core/site/accounts/index.ts';
import type { Act } from '../cluster/audit-log/index.ts';

/** Up to this many devices are changed one by one, each with an audit log entry. More are changed in batches, with one entry per batch. */
const SINGLY_MAX = 100;
/** A batch's names must fit in one audit log entry, and the topic filters that find their retained messages in one MQTT packet. */
const BATCH = { devicesMax: 2_000, namesBytesMax: 60_000 };

export interface Revocation {
  /** `own` is the name in a device's login. A device that a radio receiver merely overheard has no login or retained message. */
  devices: { device: string; own: string; isOverheard?: boolean }[];
  /** How the user chose them, for the audit entry of a batch. */
  selector: Record<string, string>;
  audit: (act: Act, action: () => Promise<unknown>) => Promise<unknown>;
}

/** The sorted names that match. Throws ACCOUNT_NOT_FOUND if there is none. */
export function namesMatching(pattern: string, names: Iterable<string>): string[] {
  const all = [...new Set(names)].sort();
  const matching = all.filter((device) => matchesPattern(pattern, device));
  if (matching.length > 0) return matching;
  throw new LatticeError(
    'ACCOUNT_NOT_FOUND',
    `No device matches ${JSON.stringify(pattern)}.${nearNames(pattern, all)}`,
  );
}

export async function removeDevices(editor: AccountEditor, revocation: Revocation): Promise<void> {
  const { devices } = revocation;
  // Revoking each of many overheard devices would leave as many account records.
  const isRevoked = ({ isOverheard }: Revocation['devices'][number]) => !isOverheard || devices.length <= SINGLY_MAX;
  await editor.load(ownNamesOf(devices.filter(isRevoked)));
  let issue = 0;
  await inBatches(revocation, { act: 'device.remove', details: { site: editor.site } }, async (batch) => {
    issue = Math.max(issue, await revokeDevices(editor, ownNamesOf(batch.filter(isRevoked))));
    await publishRemovals(editor, ownNamesOf(batch.filter((each) => !isRevoked(each))));
  });
  await untilIssue(editor.clock, issue);
}

/** What a lock-out retains, or undefined to undo it. The default is the next second, so that a card flashed just now is locked out too. */
export function accessOf(request: { undo?: boolean; issuedSince?: number | undefined }, clock: Clock) {
  return request.undo ? undefined : { issuedSince: request.issuedSince ?? Math.floor(clock.wallMs() / 1_000) + 1 };
}

/** Makes all brokers disconnect the devices and refuse their earlier credentials. Without `access`, it undoes that. */
export function lockOutDevices(
  { site, publish }: { site: string; publish: (topic: string, payload: string) => Promise<unknown> },
  revocation: Revocation,
  access: DeviceAccess | undefined,
): Promise<void> {
  const act = { act: access ? 'device.lock-out' : 'device.let-in', details: { site, ...access } };
  return inBatches(revocation, act, (batch) =>
    Promise.all(batch.map(({ own }) => publish(meshTopic(site, own, 'access'), access ? JSON.stringify(access) : ''))),
  );
}

const ownNamesOf = (devices: Revocation['devices']): string[] => devices.map(({ own }) => own);

async function inBatches(
  { devices, selector, audit }: Revocation,
  { act, details }: Act,
  change: (batch: Revocation['devices']) => Promise<unknown>,
): Promise<void> {
  const isBulk = devices.length > SINGLY_MAX;
  const nameBytes = devices.reduce((most, { device }) => Math.max(most, device.length + 1), 0);
  const size = isBulk ? Math.min(BATCH.devicesMax, Math.floor(BATCH.namesBytesMax / nameBytes)) : 1;
  for (const batch of chunksOf(devices, size)) {
    const names = batch.map(({ device }) => device).join(' ');
    const subject = isBulk ? { ...selector, devices: names } : { device: names };
    await audit({ act, details: { ...details, ...subject } }, () => change(batch));
  }
}
