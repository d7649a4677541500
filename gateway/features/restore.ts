import type { SiteKeyRing } from '../../core/auth/index.ts';
import type { KeyValue } from '../cluster/coordination/index.ts';
import { type RestorePolicy, restoredEntry } from '../collections/index.ts';
import { addressesRestore } from './addresses/restore.ts';
import { alertsRestore } from './alerts/restore.ts';
import { automationsRestore } from './automations/collection.ts';
import { COLLECTIONS } from './collections.ts';
import { hubRestore } from './hub/restore.ts';
import { backupsRestore } from './recovery/restore.ts';
import { releasesRestore } from './updates/restore.ts';
import { uplinkRestore } from './uplink/restore.ts';

/** The policies' messages are printed in this order. */
export const RESTORE_POLICIES: readonly RestorePolicy[] = [
  uplinkRestore,
  hubRestore,
  ...alertsRestore,
  backupsRestore,
  releasesRestore,
  automationsRestore,
  addressesRestore,
];

export const policyOf = (key: string) => RESTORE_POLICIES.find(({ prefix }) => key.startsWith(prefix));

/** `choices` are the options of `lattice restore`. */
export const restored = (entry: KeyValue, choices: object): KeyValue[] =>
  restoredEntry(COLLECTIONS, entry, 'restore').flatMap((each) => policyOf(each.key)?.restored?.(each, choices) ?? each);

export const separated = (entry: KeyValue, keys: SiteKeyRing): KeyValue[] =>
  restoredEntry(COLLECTIONS, entry, 'separate').flatMap((each) => policyOf(each.key)?.separated?.(each, keys) ?? each);
