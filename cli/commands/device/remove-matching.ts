import { publishRemovals, revokeDevices, untilIssue } from '../../../core/accounts/index.ts';
import { io } from '../../../core/command/io.ts';
import { shellQuote } from '../../../core/command/shell-quote.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { matchesPattern, nearNames } from '../../../core/history/index.ts';
import { hearsPassersBy } from '../../../core/inputs/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import type { AccountAdmin, AccountOptions } from '../../clients/account-admin.ts';
import { ownNameIn, renamedDevices, warnOfUses } from '../../clients/device-names.ts';
import { confirm } from '../../clients/edits.ts';
import { withImported } from './list.ts';
import type { Audited } from './lock-out.ts';

/** Up to this many devices are removed one by one, each with an audit log entry. More are removed in batches, with one entry per batch. */
const SINGLY_MAX = 100;
/**
 * Limits on a batch of devices to remove. Their names must fit in one audit log entry, and the topic filters that find their retained
 * messages in one MQTT packet.
 */
const BATCH = { devicesMax: 2_000, namesBytesMax: 60_000 };

export async function removeMatching(
  admin: AccountAdmin,
  pattern: string,
  { data, yes }: AccountOptions & { yes: boolean },
  audited: Audited,
): Promise<{ json: unknown; text: string }> {
  const { site } = admin;
  const [all, renamed] = await Promise.all([withImported(admin), renamedDevices(admin.endpoints)]);
  const namesOf = (list: typeof all): string[] => list.map(({ device }) => device);
  const ownNamesOf = (list: typeof all): string[] => list.map(({ device }) => ownNameIn(renamed, device));
  const matching = all.filter(({ device }) => matchesPattern(pattern, device));
  const devices = namesOf(matching);
  if (devices.length === 0) {
    const hint = nearNames(pattern, namesOf(all));
    throw new LatticeError('ACCOUNT_NOT_FOUND', `No device matches ${JSON.stringify(pattern)}.${hint}`);
  }
  io().stderr.write(`${pattern} matches ${devices.length}: ${devices.join(', ')}\n`);
  await warnOfUses({ data }, { devices: pattern, remove: 'true' });
  await confirm('Remove them and close their connections?', yes);
  const isBulk = devices.length > SINGLY_MAX;
  const nameBytes = devices.reduce((most, name) => Math.max(most, name.length + 1), 0);
  const size = isBulk ? Math.min(BATCH.devicesMax, Math.floor(BATCH.namesBytesMax / nameBytes)) : 1;
  let issue = 0;
  while (matching.length > 0) {
    const batch = matching.splice(0, size);
    // Devices that a radio receiver merely overheard have no login or retained message. Revoking each would slow down later commands.
    const { heard = [], others = [] } = Object.groupBy(batch, ({ account, input }) =>
      isBulk && account === 'none' && input !== 'rule' && hearsPassersBy(input) ? 'heard' : 'others',
    );
    const names = namesOf(batch).join(' ');
    const details = { site, device: isBulk ? pattern : names, ...(isBulk && { devices: names }) };
    await audited(data, { act: DEVICES.remove.audit, details }, async () => {
      issue = Math.max(issue, await revokeDevices(admin, ownNamesOf(others)));
      await publishRemovals(admin, ownNamesOf(heard));
    });
  }
  await untilIssue(admin.clock, issue);
  const text = `Removed ${devices.length}. To delete their history too: lattice data delete --device ${shellQuote(pattern)}`;
  return { json: { site, devices, isRemoved: true }, text };
}
