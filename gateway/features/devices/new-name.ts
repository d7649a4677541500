import { isReservedName } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import type { AccountEditor } from '../../../core/site/accounts/index.ts';
import { editDevices, kindGrants, LABELS } from '../../admin/index.ts';
import { adminAccess } from '../../api/admin-access.ts';
import { auditLogOf } from '../../api/audit.ts';
import { Collection } from '../../collections/index.ts';
import { devicesIn } from '../../edits/index.ts';
import { createStore } from '../../outputs/index.ts';
import type { Needs } from '../../wiring/index.ts';

/** Latin letters that Unicode does not decompose. */
const LETTERS: Record<string, string> = { ß: 'ss', æ: 'ae', œ: 'oe', ø: 'o', ł: 'l', đ: 'd', ð: 'd', þ: 'th', ı: 'i' };
/** Leaves room for a number within the 32 characters of a Tasmota topic. */
const STEM_LENGTH_MAX = 27;

const folded = (text: string): string => text.normalize('NFKD').toLowerCase().replace(/\s+/g, ' ');

/** Turns a label into a device name: "Kühlraum 2" becomes `kuhlraum-2`. It has no dot, since `A.B` means a child device of A. */
export function stemOf(label: string): string {
  const latin = folded(label)
    .replace(/[\p{M}'’]/gu, '')
    .replace(/./g, (letter) => LETTERS[letter] ?? letter);
  const words = latin.match(/[a-z\d]+/g)?.join('-') ?? '';
  const isUnfit = !/[a-z]/.test(words) || [words, `${words}-2`].some(isReservedName);
  return (isUnfit ? `device-${words}` : words).slice(0, STEM_LENGTH_MAX).replace(/-$/, '');
}

type Given = Needs<'admin' | 'authenticator' | 'deps' | 'devices' | 'fleet'>;

/**
 * Derives an unused device name from a label, so that a new device inherits no history, login or location. Saving the label reserves the
 * name against a concurrent request. Throws ACCOUNT_EXISTS if a device has the label, and the errors of the stores.
 */
export async function reserveName(
  site: Given,
  { label, kind, dryRun }: Output<typeof DEVICES.reserve, 'body'>,
  actor: object,
) {
  const { config, admin, devices, fleet } = site;
  const { accountSite } = adminAccess(config);
  const labels = new Collection(LABELS, auditLogOf(admin));
  const { records } = await labels.read();
  const accounts = site.authenticator.directory;
  for (const [device, each] of records)
    if (folded(each.label ?? '') === folded(label) && devices.has(device))
      throw new LatticeError('ACCOUNT_EXISTS', `There is a device called ${each.label} (${device}).`);
  const store = Object.assign(createStore(config.store, site.deps), { database: config.store.database });
  const used = [
    ...(await devicesIn(store, config.site).finally(() => store.close())),
    ...devices.names(),
    ...[records, accounts.users, accounts.records, accounts.lockOuts].flatMap((each) => [...each.keys()]),
    ...fleet.edits.edits.flatMap((edit) => (edit.kind === 'delete' ? [] : [edit.from, edit.to, ...edit.names.flat()])),
  ];
  // An existing NAME.CHILD also makes NAME unavailable, since a new account NAME could publish as that device.
  const taken = new Set(used.map((name) => name.toLowerCase().split('.')[0]));
  const stem = stemOf(label);
  for (let copy = 1; ; copy++) {
    const device = copy === 1 ? stem : `${stem}-${copy}`;
    // This gateway's accounts can lag behind the brokers'.
    const isUsed = async ({ directory }: AccountEditor): Promise<boolean> =>
      directory.records.has(device) || directory.lockOuts.has(device) || directory.namesIn(`${device}.`).length > 0;
    if (taken.has(device) || (await editDevices(accountSite(), admin.clock, isUsed, { names: [device] }))) continue;
    if (kind) kindGrants(kind, device);
    if (dryRun) return { device };
    try {
      await labels.change(device, undefined, (known, draft) => {
        if (known) throw new LatticeError('ACCOUNT_EXISTS', `There is a device named ${device}.`);
        draft.act = { act: DEVICES.reserve.audit, details: { site: config.site, ...actor, device, label } };
        return { label };
      });
      return { device };
    } catch (error) {
      if ((error as LatticeError).code !== 'ACCOUNT_EXISTS') throw error;
    }
  }
}
