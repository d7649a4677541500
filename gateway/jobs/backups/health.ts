import { join } from 'node:path';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { findKeyNote } from '../../../core/base/files/index.ts';
import { type Clock, DAY_MS } from '../../../core/base/time/index.ts';
import { isRemoteAddress } from '../../../core/operations/backup-remote.ts';
import type { BackupsView } from '../../../core/operations/backups.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { isAutomatic } from './automatic.ts';
import { idOf, kindOf, type Owner, recoveryKeysOf, type Setting, secretsOf } from './setting.ts';

const OVERDUE_MS = 15 * 60_000;
/** An older backup no longer counts as a copy of the site. The limit allows for a monthly schedule. */
const COPY_AGE_MS_MAX = 32 * DAY_MS;
const ROTATED = findingOf(
  'BACKUP_FAILED',
  { aspect: 'backup-key' },
  undefined,
  ' Run `lattice backups --new-key` and print a new sheet. If no key has leaked, `lattice backups --resume` keeps your sheet.',
);
const RESTORED = findingOf(
  'BACKUP_FAILED',
  { aspect: 'backup-restored' },
  undefined,
  ' or with `lattice backups --resume`.',
);

export interface Node {
  meshDir: string;
  keys: SiteKeyRing;
  clock: Clock;
  /** Whether several nodes hold the site, so that it has a copy off each disk. */
  isReplicated?: boolean;
}

export type Advice = Pick<BackupsView, 'asksForCopy' | 'needsSheet' | 'lacksRoom'>;

/** What `lattice status` asks of the owner, without failing. */
export function adviceOf(
  setting: Setting | undefined,
  owner: Owner,
  { clock, keys, meshDir, isReplicated }: Node,
): Advice {
  const { copyMs = -Infinity, isCopyDeclined, savedKey, neededKey } = owner;
  const lastCopyMs = Math.max(copyMs, setting?.last?.isOffDisk ? setting.last.atMs : -Infinity);
  const hasCopy = isReplicated || clock.wallMs() - lastCopyMs < COPY_AGE_MS_MAX;
  const isChosen = setting && setting.schedule !== 'off' && !isAutomatic(setting.folder);
  const usesKey = neededKey || (isChosen && !findKeyNote(meshDir));
  const needsSheet = isRemoteAddress(setting?.folder ?? '')
    ? setting?.snapshots.needsSheet
    : usesKey && savedKey !== idOf(recoveryKeysOf(setting, keys)[0] as string);
  return {
    asksForCopy: !(hasCopy || isCopyDeclined) || undefined,
    needsSheet: needsSheet || undefined,
    lacksRoom: (setting?.schedule !== 'off' && !isChosen && setting?.snapshots.lacksRoom) || undefined,
  };
}

/**
 * Whether snapshot backups are paused because this site was restored, and the original site may still write to the same destination.
 * False for the data folder's own `backups`, which is not shared. Also false if the recovery key predates a rotation of the site key,
 * since that pause has its own message (ROTATED).
 */
export function isPaused(setting: Setting, node: Node): boolean {
  if (predatesRotation(setting, node)) return false;
  const isOwn = setting.folder === join(node.meshDir, 'backups');
  return setting.snapshots.isRestored === true && kindOf(setting) === 'snapshots' && !isOwn;
}

/**
 * Whether a remote's saved recovery key is still encrypted with the site key from before a rotation. Anyone with that old site key could
 * get the recovery key, open a new backup, and read the new site key from it.
 */
export function predatesRotation(setting: Setting, { keys }: Node): boolean {
  return (
    isRemoteAddress(setting.folder) && !secretsOf(setting, { siteKey: keys.siteKey }) && !!secretsOf(setting, keys)
  );
}

export function sheetProblem(setting: Setting | undefined, owner: Owner, node: Node): Finding | undefined {
  if (!setting || setting.schedule === 'off' || isAutomatic(setting.folder)) return undefined;
  const dueMs = isRemoteAddress(setting.folder)
    ? (setting.snapshots.sheetDueMs ?? 0)
    : (owner.neededKey?.sinceMs ?? Infinity) + DAY_MS;
  if (node.clock.wallMs() < dueMs || !adviceOf(setting, owner, node).needsSheet) return undefined;
  return findingOf('BACKUP_FAILED', { aspect: 'backup-sheet' });
}

/** `progressMs` is the monotonic time at which a running backup last made progress. */
export function problemOf(
  setting: Setting,
  node: Node,
  withError: boolean,
  progressMs = -Infinity,
): Finding | undefined {
  const { schedule, error, dueMs, last, gateway, host } = setting;
  if (schedule === 'off') return undefined;
  if (isPaused(setting, node)) return RESTORED;
  if ((withError || setting.snapshots.isRestored) && predatesRotation(setting, node)) return ROTATED;
  // A failure and the delay that other gateways see are one problem, so the aspect is not part of the subject.
  if (error !== undefined && withError)
    return findingOf('BACKUP_FAILED', {}, { aspect: 'backup-failed', cause: setting.snapshots.cause ?? error });
  // Another node takes over the automatic snapshots.
  if (isAutomatic(setting.folder)) return undefined;
  // A backup that is making progress is not overdue, since a first upload can take hours.
  if (node.clock.monotonicMs() - progressMs < OVERDUE_MS) return undefined;
  const lateMs = node.clock.wallMs() - dueMs;
  if (lateMs <= OVERDUE_MS + 2 * (last?.durationMs ?? 0)) return undefined;
  const values = { aspect: 'backup-overdue', part: gateway, host, minutes: Math.floor(lateMs / 60_000) } as const;
  return findingOf('BACKUP_FAILED', {}, values, '; see `lattice backups`.');
}
