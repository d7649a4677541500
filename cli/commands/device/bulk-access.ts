/* Removes or locks out several devices. Both go straight to the brokers, so a name pattern works while the gateways are down. */
import { publishRemovals, revokeDevices, untilIssue } from '../../../core/accounts/index.ts';
import { io } from '../../../core/command/io.ts';
import { shellQuote } from '../../../core/command/shell-quote.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { matchesPattern, nearNames } from '../../../core/history/index.ts';
import { hearsPassersBy } from '../../../core/inputs/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { type DeviceAccess, meshTopic } from '../../../core/protocol/index.ts';
import { chunksOf } from '../../../core/structures/index.ts';
import { AccountAdmin } from '../../clients/account-admin.ts';
import { ownNameIn, renamedDevices, warnOfUses } from '../../clients/device-names.ts';
import { confirm } from '../../clients/edits.ts';
import { selectedDevices } from '../../clients/selection.ts';
import { type BulkOptions, reportSkipped, termsOf } from './bulk.ts';
import { devicesOf, withImported } from './list.ts';
import type { Audited, LockOutOptions } from './lock-out.ts';

/** Up to this many devices are changed one by one, each with an audit log entry. More are changed in batches, with one entry per batch. */
const SINGLY_MAX = 100;
/** A batch's names must fit in one audit log entry, and the topic filters that find their retained messages in one MQTT packet. */
const BATCH = { devicesMax: 2_000, namesBytesMax: 60_000 };

type Match = Awaited<ReturnType<typeof devicesOf>>[number] & { own: string };

const namesOf = (list: { device: string }[]): string[] => list.map(({ device }) => device);
const ownNamesOf = (list: Match[]): string[] => list.map(({ own }) => own);

/** Lists the devices, and shows their count. Throws ACCOUNT_NOT_FOUND if there is none. */
async function matchesOf(admin: AccountAdmin, pattern: string | undefined, options: BulkOptions): Promise<Match[]> {
  const renamed = await renamedDevices(admin.endpoints);
  const withOwn = (each: Omit<Match, 'own'>): Match => ({ ...each, own: ownNameIn(renamed, each.device) });
  if (options.where !== undefined || pattern === undefined) {
    const { devices } = await selectedDevices(options, termsOf(pattern, options));
    const wanted = new Set(devices);
    const listed = await devicesOf(admin, devices.length <= SINGLY_MAX ? devices : undefined);
    return listed.filter(({ device }) => wanted.has(device)).map(withOwn);
  }
  const all = await withImported(admin);
  const matching = all.filter(({ device }) => matchesPattern(pattern, device));
  if (matching.length === 0) {
    const hint = nearNames(pattern, namesOf(all));
    throw new LatticeError('ACCOUNT_NOT_FOUND', `No device matches ${JSON.stringify(pattern)}.${hint}`);
  }
  io().stderr.write(`${pattern} matches ${matching.length}: ${namesOf(matching).join(', ')}\n`);
  return matching.map(withOwn);
}

/** Each batch, with the details of its audit entry. */
function batchesOf(matching: Match[], pattern: string | undefined, options: BulkOptions) {
  const isBulk = matching.length > SINGLY_MAX;
  const nameBytes = matching.reduce((most, { device }) => Math.max(most, device.length + 1), 0);
  const size = isBulk ? Math.min(BATCH.devicesMax, Math.floor(BATCH.namesBytesMax / nameBytes)) : 1;
  const selector = options.where
    ? { where: termsOf(pattern, options).join(' ').slice(0, 500) }
    : { device: pattern ?? '' };
  return chunksOf(matching, size).map((batch) => {
    const names = namesOf(batch).join(' ');
    return { batch, isBulk, details: isBulk ? { ...selector, devices: names } : { device: names } };
  });
}

export function removeMatching(pattern: string | undefined, options: BulkOptions, audited: Audited): Promise<number> {
  const remove = async (admin: AccountAdmin) => {
    const [{ site }, matching] = [admin, await matchesOf(admin, pattern, options)];
    await warnOfUses(options, {
      ...(options.where ? { where: termsOf(pattern, options) } : { devices: pattern }),
      remove: 'true',
    });
    await confirm('Remove them and close their connections?', options.yes);
    let issue = 0;
    for (const { batch, isBulk, details } of batchesOf(matching, pattern, options)) {
      // Devices that a radio receiver merely overheard have no login or retained message. Revoking each would slow down later commands.
      const { heard = [], others = [] } = Object.groupBy(batch, ({ account, input }) =>
        isBulk && account === 'none' && input !== 'rule' && hearsPassersBy(input) ? 'heard' : 'others',
      );
      await audited(options.data, { act: DEVICES.remove.audit, details: { site, ...details } }, async () => {
        issue = Math.max(issue, await revokeDevices(admin, ownNamesOf(others)));
        await publishRemovals(admin, ownNamesOf(heard));
      });
    }
    await untilIssue(admin.clock, issue);
    const history = options.where
      ? 'Their history stays in the store.'
      : `To delete their history too: lattice data delete --device ${shellQuote(pattern ?? '')}`;
    return {
      json: { site, devices: namesOf(matching), isRemoved: true },
      text: `Removed ${matching.length}. ${history}`,
    };
  };
  return AccountAdmin.run(options, remove, {});
}

export function lockOutMatching(
  pattern: string | undefined,
  options: BulkOptions & LockOutOptions,
  audited: Audited,
): Promise<number> {
  const lockOut = async (admin: AccountAdmin) => {
    const [{ site }, { undo }] = [admin, options];
    if ((options.site ?? site) !== site) throw new LatticeError('USAGE', '--site takes the name of one device.');
    const { matching = [], skipped = [] } = Object.groupBy(await matchesOf(admin, pattern, options), ({ account }) =>
      account === 'none' ? 'skipped' : 'matching',
    );
    reportSkipped(namesOf(skipped));
    await confirm(undo ? 'Let them connect again?' : 'Disconnect them and block their passwords?', options.yes);
    // The next second, so that a card flashed just now is locked out too.
    const access: DeviceAccess = { issuedSince: options.issuedSince ?? Math.floor(admin.clock.wallMs() / 1_000) + 1 };
    const [act, message] = undo ? ['device.let-in', ''] : ['device.lock-out', JSON.stringify(access)];
    for (const { batch, details } of batchesOf(matching, pattern, options))
      await audited(options.data, { act, details: { site, ...details, ...(!undo && access) } }, () =>
        Promise.all(batch.map(({ own }) => admin.publish(meshTopic(site, own, 'access'), message, true))),
      );
    const json = { site, devices: namesOf(matching), skipped: namesOf(skipped), isLockedOut: !undo };
    const text = undo
      ? `${matching.length} may connect again.`
      : `Locked out ${matching.length}. --undo restores access.`;
    return { json, text };
  };
  return AccountAdmin.run(options, lockOut, {});
}
