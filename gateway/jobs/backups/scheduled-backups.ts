import { hash } from 'node:crypto';
import { join } from 'node:path';
import type { Logger } from 'pino';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { factsOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { type EncryptionKey, findKeyNote, keyFor } from '../../../core/files/index.ts';
import { addressOf, isRemoteAddress, parseAddress, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import type {
  Backups,
  BackupsChange,
  BackupsView,
  Drive,
  RecoverySheet,
  SnapshotReport,
} from '../../../core/operations/backups.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { type Random, randomDigits } from '../../../core/random/index.ts';
import { type Clock, DAY_MS, HOUR_MS, type Timer } from '../../../core/time/index.ts';
import { type Coordinator, type Followed, follow, type KeyValue } from '../../cluster/coordination/index.ts';
import { cronSchedule, isCronExpression, type Schedule } from '../scheduler/index.ts';
import { AUTOMATIC_FOLDER, evictAutomatic, isAutomatic } from './automatic.ts';
import type { Run, WriteBackup } from './command.ts';
import { changeDestination } from './destination.ts';
import { listDrives } from './drives.ts';
import { writeToFolder } from './files.ts';
import {
  acknowledged,
  damageIn,
  INVENTORY_KEY,
  type Inventory,
  inventoryIn,
  knownIn,
  withReport,
} from './inventory.ts';
import { readRecoveryKey, sheetOf } from './recovery.ts';
import { prefixOf } from './revocations.ts';
import {
  KEY,
  keepOption,
  kindOf,
  OWNER_KEY,
  type Owner,
  ownerIn,
  recoveryKeysOf,
  type Setting,
  SNAPSHOTS_KEY,
  secretsOf,
  settingIn,
} from './setting.ts';

const PRESETS = new Map([
  ['hourly', '0 * * * *'],
  ['daily', '0 3 * * *'],
  ['weekly', '0 3 * * 0'],
]);
/** The wait after a start, for the node's other services; it doubles with each failure. */
const RETRY_MS = { min: 10_000, max: HOUR_MS };
const OVERDUE_MS = 15 * 60_000;
/** An older backup no longer counts as a copy of the site. The limit allows for a monthly schedule. */
const COPY_AGE_MS_MAX = 32 * DAY_MS;
/** The automatic snapshots begin this long after a site's first start, and their space is then checked at this interval. */
const TEND_MS = { first: 15 * 60_000, every: 60_000 };
const LARGE_FILE_BYTES = 50_000_000;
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

/** A place with backups of the site, and the key that their secrets need. */
export interface Destination {
  place: string;
  key: EncryptionKey | undefined;
  remote?: { login: RemoteLogin; hostKeys?: string | undefined };
}

export interface ScheduledBackupsOptions {
  site: string;
  gateway: string;
  host: string;
  timeZone: () => string;
  meshDir: string;
  group: Pick<Coordinator, 'get' | 'range' | 'watch' | 'transaction'>;
  keys: SiteKeyRing;
  write: WriteBackup;
  /** Whether a site without a schedule makes automatic snapshots. */
  hasDefault?: boolean;
  /** Whether several nodes hold the site, so that it has a copy off each disk. */
  isReplicated?: boolean;
  /** Whether the site has a month of readings on only one disk, and so depends on its backups. */
  needsCopy?: (() => Promise<boolean>) | undefined;
  clock: Clock;
  random: Random;
  log: Logger;
  /** Default: cronSchedule. */
  schedule?: (expression: string, timeZone: string) => Schedule;
}

/**
 * Follows the site's backup setting, and makes the backups if it names this gateway. They do not move with the leader as other
 * jobs do, because the folder is on one machine.
 */
export class ScheduledBackups {
  /** Called when the setting, the recovery key or the known places may have changed. */
  onChange = (): void => {};
  readonly #options: ScheduledBackupsOptions;
  readonly #stopped = new AbortController();
  #backups: Setting | undefined;
  /** Undefined until the KV store has been read. */
  #known: { owner: Owner; inventory: Inventory } | undefined;
  #tending: Timer | undefined;
  #progress: { shown: BackupsView['progress']; atMs: number } | undefined;
  #schedule: Schedule | undefined;
  #retry: Timer | undefined;
  #running: Promise<void> | undefined;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
  }

  /** Follows the setting until `stop`. Never rejects. */
  start(): Promise<void> {
    const apply = ({ records, changed, isReload }: Followed): void => {
      const all = [...records.values()];
      this.#known = { owner: ownerIn(all), inventory: inventoryIn(all) };
      if (changed.length > 0) this.#follow(settingIn(all), isReload ? RETRY_MS.min : 0);
      this.onChange();
    };
    if (this.#options.hasDefault) this.tendAfter(TEND_MS.first);
    // Without a quorum, the last known setting stays in force.
    return follow(this.#options, { prefix: KEY }, this.#stopped.signal, {
      unloaded: 'wait',
      saved: apply,
      current: apply,
    });
  }

  /** Looks after the automatic snapshots, from then on. */
  tendAfter(waitMs: number): void {
    const { clock, log } = this.#options;
    this.#tending = clock.setTimer(waitMs, async () => {
      await this.#tend().catch((error) => log.debug({ reason: messageOf(error) }, 'failed to tend the snapshots'));
      if (!this.#stopped.signal.aborted) this.tendAfter(TEND_MS.every);
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#tending?.cancel();
    this.#follow(undefined);
    await this.#running;
  }

  /** A failure is reported by the gateway that makes the backups, and their absence by all. */
  get problems(): Finding[] {
    const backups = this.#backups;
    const isOwn = !backups || backups.schedule === 'off' || backups.gateway === this.#options.gateway;
    const found = damageIn(this.#known?.inventory ?? []);
    const damage = found && { ...found, reason: `${found.reason} Or run \`lattice backups --ack\`.` };
    const own = isOwn ? [damage, this.#sheetProblem(backups)] : [];
    return [backups && this.#problemOf(backups, isOwn), ...own].filter((finding) => finding !== undefined);
  }

  /** What `lattice status` asks of the owner, without failing. */
  get advice(): Advice | undefined {
    return this.#known && this.#options.hasDefault ? this.#adviceOf(this.#backups, this.#known.owner) : undefined;
  }

  get hasBackups(): boolean {
    return Boolean(this.#backups?.last ?? this.#known?.inventory.some(({ kept }) => kept.length > 0));
  }

  get recoveryKeys(): string[] {
    return recoveryKeysOf(this.#backups, this.#options.keys);
  }

  /** The schedule's destination, and the folders of other snapshots. A restored site has none of the original's until it writes there. */
  destinations(): Destination[] {
    const [{ meshDir, gateway }, setting] = [this.#options, this.#backups];
    const [dataKey, recoveryKey] = [keyFor(meshDir), readRecoveryKey(this.recoveryKeys[0] as string)];
    const known = this.#known?.inventory.filter(({ kept, key }) => kept.length > 0 && key === prefixOf(dataKey)) ?? [];
    const folders = known.map(({ place }) => place);
    const isOwn = setting?.last && setting.gateway === gateway && !this.#isPaused(setting);
    if (isOwn && kindOf(setting) === 'files') folders.push(setting.folder);
    const all = [...new Set(folders)].map(
      (place): Destination => ({ place, key: dataKey ?? (isAutomatic(place) ? undefined : recoveryKey) }),
    );
    if (!isOwn || !isRemoteAddress(setting.folder) || this.#predatesRotation(setting)) return all;
    return [
      ...all,
      { place: `${setting.folder} ${prefixOf(recoveryKey)}`, key: recoveryKey, remote: this.#secretsOf(setting) },
    ];
  }

  async view(): Promise<BackupsView> {
    const { needsCopy, hasDefault } = this.#options;
    const { keyValues } = await this.#options.group.range({ prefix: KEY });
    const setting = settingIn(keyValues) ?? (hasDefault ? this.#defaultSetting(TEND_MS.first) : undefined);
    const [advice, damage] = [this.#adviceOf(setting, ownerIn(keyValues)), damageIn(inventoryIn(keyValues))?.reason];
    const hasDamage = damage !== undefined || undefined;
    const last = setting?.last;
    const lacksCopy = (advice.asksForCopy && (await needsCopy?.())) || undefined;
    if (setting === undefined) return { ...advice, lacksCopy, problem: damage, hasDamage };
    const [{ snapshots: _, ...backups }, kind] = [setting, kindOf(setting)];
    return {
      backups,
      problem: this.#problemOf(setting, true)?.reason ?? damage,
      hasDamage,
      kind,
      ...advice,
      ...(isRemoteAddress(backups.folder) && { remote: parseAddress(backups.folder) }),
      isAutomatic: isAutomatic(backups.folder) || undefined,
      progress: this.#progress?.shown,
      isPaused: this.#isPaused(setting) || undefined,
      lacksCopy,
      suggestsSnapshots: (kind === 'files' && (last?.bytes ?? 0) >= LARGE_FILE_BYTES) || undefined,
    };
  }

  /** Resolves with the snapshots that the site remembers. */
  async report(report: SnapshotReport): Promise<string[]> {
    return knownIn(await this.#updateInventory((old) => withReport(old, report)));
  }

  /** Notes a backup, whether it was scheduled or not. */
  async made({ isOffDisk, needsKey }: { isOffDisk: boolean; needsKey: boolean }): Promise<void> {
    const [id, nowMs] = [idOf(await this.recoveryKey()), Math.floor(this.#options.clock.wallMs())];
    await this.#updateOwner((old) => ({
      ...(isOffDisk && { copyMs: nowMs }),
      ...(needsKey && old.neededKey?.id !== id && { neededKey: { id, sinceMs: nowMs } }),
    }));
  }

  async keys() {
    const { keyValues } = await this.#options.group.range({ prefix: KEY });
    const recoveryKeys = recoveryKeysOf(settingIn(keyValues), this.#options.keys);
    const isSaved = ownerIn(keyValues).savedKey === idOf(recoveryKeys[0] as string);
    return { recoveryKeys, isSaved, isEncrypted: findKeyNote(this.#options.meshDir) !== undefined };
  }

  /** Where the backups are, and for a remote the input that `lattice restore` needs to open it. */
  async destination(): Promise<[place?: string | undefined, input?: string]> {
    const setting = await this.#read();
    if (!setting || !isRemoteAddress(setting.folder)) return [setting?.folder];
    const { login, recoveryKey, hostKeys = '' } = this.#secretsOf(setting);
    return [addressOf(login), [login.password, recoveryKey, hostKeys].join('\n')];
  }

  drives(): Promise<Drive[]> {
    return listDrives(this.#options.meshDir);
  }

  /** The recovery key of new backups. */
  async recoveryKey(): Promise<string> {
    return (await this.keys()).recoveryKeys[0] as string;
  }

  async sheet(): Promise<RecoverySheet> {
    const [setting, { recoveryKeys, isSaved }] = [await this.#read(), await this.keys()];
    const remote = setting && isRemoteAddress(setting.folder) ? this.#secretsOf(setting) : undefined;
    const recoveryKey = remote?.recoveryKey ?? (recoveryKeys[0] as string);
    await this.#updateOwner(() => ({ savedKey: idOf(recoveryKey) }));
    // A folder's earlier snapshots can be sealed now, so the next run is due.
    const isDue =
      !remote && !isSaved && setting?.last && kindOf(setting) === 'snapshots' && !isAutomatic(setting.folder);
    if (setting)
      await this.#update((old = setting) => ({
        ...old,
        dueMs: isDue ? Math.min(old.dueMs, Math.floor(this.#options.clock.wallMs())) : old.dueMs,
        snapshots: { ...old.snapshots, needsSheet: undefined, sheetDueMs: undefined },
      }));
    return sheetOf(this.#options.site, remote?.login, recoveryKey, remote?.hostKeys);
  }

  /** Choosing a destination moves the backups to this gateway. The first one there starts at once. Throws USAGE. */
  async change({ ack, declineCopy, ...change }: BackupsChange): Promise<BackupsView> {
    const { gateway, host, timeZone, clock, random } = this.#options;
    if (ack) await this.#updateInventory((all) => all.map(acknowledged));
    if (declineCopy !== undefined) await this.#updateOwner(() => ({ isCopyDeclined: declineCopy }));
    if ((ack || declineCopy !== undefined) && Object.values(change).every((value) => value === undefined))
      return this.view();
    const before = await this.#read();
    const { folder } = await this.#update(async (old) => {
      const { schedule = old?.schedule ?? 'daily', keep = old?.keep ?? 7 } = change;
      const { place, snapshots } = await changeDestination(old, change, this.#options);
      const here = place && { ...place, gateway, host, timeZone: timeZone() };
      const next = {
        id: randomDigits(random, 1, 36),
        ...old,
        ...here,
        snapshots,
        schedule,
        keep,
        failures: 0,
      } as Setting;
      const laterMs = schedule === 'off' ? 0 : this.#nextMs(next);
      const isCovered = !place && old?.last && isSameTarget(old, next) && !old.error && old.dueMs > clock.wallMs();
      return { ...next, dueMs: isCovered ? laterMs : Math.floor(clock.wallMs()) };
    });
    if (before && before.folder !== folder)
      await this.#updateInventory((all) =>
        all.map((one) => (one.isScheduled ? { ...acknowledged(one), isScheduled: false } : one)),
      );
    return this.view();
  }

  /** Moves the schedule to the site's new time zone. A backup that is due stays due. */
  async setTimeZone(timeZone: string): Promise<void> {
    const backups = await this.#read();
    if (backups === undefined || backups.timeZone === timeZone) return;
    await this.#update((old = backups) => {
      const isWaiting = old.schedule !== 'off' && old.dueMs > this.#options.clock.wallMs();
      return { ...old, timeZone, dueMs: isWaiting ? this.#nextMs({ ...old, timeZone }) : old.dueMs };
    });
  }

  #defaultSetting(dueInMs: number): Setting {
    const { gateway, host, timeZone, meshDir, clock } = this.#options;
    const [folder, dueMs] = [join(meshDir, AUTOMATIC_FOLDER), Math.floor(clock.wallMs()) + dueInMs];
    const here = { gateway, host, timeZone: timeZone(), folder, isMounted: false };
    return { id: '0', schedule: 'daily', keep: 7, ...here, dueMs, failures: 0, snapshots: { folder } };
  }

  /** Frees the space of the automatic snapshots if need be. Starts them, or takes them over from a folder or node that is gone. */
  async #tend(): Promise<void> {
    const { meshDir, gateway, clock, log } = this.#options;
    const own = join(meshDir, AUTOMATIC_FOLDER);
    const isOn = (setting?: Setting): boolean =>
      !setting || (isAutomatic(setting.folder) && setting.schedule !== 'off');
    const isOrphaned = (setting?: Setting): boolean =>
      !setting ||
      (isOn(setting) &&
        (setting.gateway === gateway ? setting.folder !== own : clock.wallMs() - setting.dueMs > 3 * HOUR_MS));
    if (this.#running || !this.#known) return;
    const isInUse = isOn(this.#backups) && (this.#backups?.gateway ?? gateway) === gateway;
    const reason = await evictAutomatic(meshDir, isInUse, clock.wallMs());
    if (reason) {
      log.warn({ reason }, 'deleted the automatic snapshots');
      await this.#updateInventory((all) => all.filter(({ place }) => !isAutomatic(place)));
    }
    if (!isOrphaned(this.#backups) && !(reason && isInUse)) return;
    await this.#update((old) => {
      if (old && !isOrphaned(old) && !(reason && isOn(old))) return old;
      const next = this.#defaultSetting(0);
      const kept = old && { id: old.id, schedule: old.schedule, keep: old.keep };
      return { ...next, ...kept, snapshots: { ...old?.snapshots, ...next.snapshots } };
    });
  }

  #adviceOf(setting: Setting | undefined, { copyMs = -Infinity, isCopyDeclined, savedKey, neededKey }: Owner): Advice {
    const { clock, keys, isReplicated } = this.#options;
    const lastCopyMs = Math.max(copyMs, setting?.last?.isOffDisk ? setting.last.atMs : -Infinity);
    const hasCopy = isReplicated || clock.wallMs() - lastCopyMs < COPY_AGE_MS_MAX;
    const isChosen = setting && setting.schedule !== 'off' && !isAutomatic(setting.folder);
    const usesKey = neededKey || (isChosen && !findKeyNote(this.#options.meshDir));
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
  #isPaused(setting: Setting): boolean {
    if (this.#predatesRotation(setting)) return false;
    const isOwn = setting.folder === join(this.#options.meshDir, 'backups');
    return setting.snapshots.isRestored === true && kindOf(setting) === 'snapshots' && !isOwn;
  }

  /**
   * Whether a remote's saved recovery key is still encrypted with the site key from before a rotation. Anyone with that old site key could
   * get the recovery key, open a new backup, and read the new site key from it.
   */
  #predatesRotation(setting: Setting): boolean {
    const { keys } = this.#options;
    return (
      isRemoteAddress(setting.folder) && !secretsOf(setting, { siteKey: keys.siteKey }) && !!secretsOf(setting, keys)
    );
  }

  #sheetProblem(setting: Setting | undefined): Finding | undefined {
    const owner = this.#known?.owner ?? {};
    if (!setting || setting.schedule === 'off' || isAutomatic(setting.folder)) return undefined;
    const dueMs = isRemoteAddress(setting.folder)
      ? (setting.snapshots.sheetDueMs ?? 0)
      : (owner.neededKey?.sinceMs ?? Infinity) + DAY_MS;
    if (this.#options.clock.wallMs() < dueMs || !this.#adviceOf(setting, owner).needsSheet) return undefined;
    return findingOf('BACKUP_FAILED', { aspect: 'backup-sheet' });
  }

  #problemOf(setting: Setting, withError: boolean): Finding | undefined {
    const { schedule, error, dueMs, last, gateway, host } = setting;
    if (schedule === 'off') return undefined;
    if (this.#isPaused(setting)) return RESTORED;
    if ((withError || setting.snapshots.isRestored) && this.#predatesRotation(setting)) return ROTATED;
    // A failure and the delay that other gateways see are one problem, so the aspect is not part of the subject.
    if (error !== undefined && withError)
      return findingOf('BACKUP_FAILED', {}, { aspect: 'backup-failed', cause: setting.snapshots.cause ?? error });
    // Another node takes over the automatic snapshots.
    if (isAutomatic(setting.folder)) return undefined;
    // A backup that is making progress is not overdue, since a first upload can take hours.
    if (this.#progress && this.#options.clock.monotonicMs() - this.#progress.atMs < OVERDUE_MS) return undefined;
    const lateMs = this.#options.clock.wallMs() - dueMs;
    if (lateMs <= OVERDUE_MS + 2 * (last?.durationMs ?? 0)) return undefined;
    const values = { aspect: 'backup-overdue', part: gateway, host, minutes: Math.floor(lateMs / 60_000) } as const;
    return findingOf('BACKUP_FAILED', {}, values, '; see `lattice backups`.');
  }

  #follow(backups: Setting | undefined, waitMs = 0): void {
    const { gateway, clock } = this.#options;
    this.#backups = backups;
    this.#schedule?.stop();
    this.#retry?.cancel();
    this.#schedule = undefined;
    if (backups?.gateway !== gateway || backups.schedule === 'off' || this.#stopped.signal.aborted) return;
    if (this.#running !== undefined || this.#isPaused(backups) || this.#predatesRotation(backups)) return;
    // A restored or copied site must not write into the original's data folder.
    if (isAutomatic(backups.folder) && backups.folder !== join(this.#options.meshDir, AUTOMATIC_FOLDER)) return;
    const run = (): void => {
      this.#running ??= this.#run(backups).finally(() => {
        this.#running = undefined;
        this.#follow(this.#backups);
      });
    };
    this.#schedule = this.#scheduleOf(backups);
    this.#schedule.start(run);
    const { failures, dueMs } = backups;
    if (failures > 0) this.#retry = clock.setTimer(Math.min(RETRY_MS.max, RETRY_MS.min * 2 ** (failures - 1)), run);
    else if (dueMs <= clock.wallMs()) this.#retry = clock.setTimer(waitMs, run);
  }

  /** Never rejects. */
  async #run(backups: Setting): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#stopped;
    const [atMs, beganMs] = [Math.floor(clock.wallMs()), clock.monotonicMs()];
    const onProgress: Run['onProgress'] = (shown) => {
      this.#progress = { shown, atMs: clock.monotonicMs() };
    };
    const outcome = await this.#write(backups, { atMs, signal, onProgress }).then(
      ({ keep, ...file }) => ({
        keep,
        last: { atMs, durationMs: Math.round(clock.monotonicMs() - beganMs), ...file },
        error: undefined,
      }),
      (error: unknown) => ({
        error: String(factsOf(error).facts?.values?.['output'] ?? messageOf(error)).slice(0, 500),
        cause: messageOf(error).slice(0, 500),
      }),
    );
    this.#progress = undefined;
    if (signal.aborted) return;
    const lacksRoom = isAutomatic(backups.folder) && outcome.error?.includes('DISK_FULL: ');
    if (outcome.error !== undefined && !lacksRoom)
      log.error({ code: 'BACKUP_FAILED', reason: outcome.error }, 'backup failed');
    // The setting may have changed during the run.
    const ended = (now = backups): Setting => {
      if (!isSameTarget(now, backups)) return now;
      const next = { error: undefined, failures: 0, dueMs: now.schedule === 'off' ? 0 : this.#nextMs(now) };
      if (lacksRoom) return { ...now, ...next, snapshots: { ...now.snapshots, lacksRoom } };
      if (outcome.error !== undefined) {
        const { error, cause } = outcome;
        return { ...now, error, snapshots: { ...now.snapshots, cause }, failures: now.failures + 1 };
      }
      const snapshots = { ...now.snapshots, isRestored: undefined, adoptsKeep: undefined, lacksRoom: undefined };
      const keep = Math.min(1_000, (now.snapshots.adoptsKeep && outcome.keep) || now.keep);
      return { ...now, ...outcome, ...next, keep, snapshots };
    };
    // Also kept in memory, so that `status` shows a failure that the KV store could not record.
    this.#backups = await this.#update(ended).catch(() => ended(this.#backups));
  }

  async #write(
    setting: Setting,
    run: Run & { atMs: number },
  ): Promise<{ file: string } & Awaited<ReturnType<WriteBackup>> & { isOffDisk: boolean }> {
    const { site, meshDir } = this.#options;
    const write: WriteBackup = async (args, ...rest) => {
      const result = await this.#options.write(args, ...rest);
      if (result.replaced) result.warnings?.push('damaged files were replaced, so the drive or server may be failing');
      if (result.snapshot !== 1 || setting.last?.file !== args[1]) return result;
      return { ...result, warnings: ['the earlier snapshots are no longer there, or have another key'] };
    };
    if (!isRemoteAddress(setting.folder)) return writeToFolder(setting, { ...run, site, meshDir, write });
    const { login, recoveryKey, hostKeys = '' } = this.#secretsOf(setting);
    const [file, input] = [addressOf(login), [login.password, recoveryKey, hostKeys].join('\n')];
    const { bytes, warnings, keep } = await write(['--snapshot', file, ...keepOption(setting)], run, input);
    return { file, bytes, warnings, keep, isOffDisk: true };
  }

  #secretsOf(setting: Setting) {
    const secrets = secretsOf(setting, this.#options.keys);
    if (secrets?.login) return { ...secrets, login: secrets.login };
    throw new LatticeError('BACKUP_FAILED', "The remote's saved password cannot be read. Set the remote again.");
  }

  async #read(): Promise<Setting | undefined> {
    return settingIn((await this.#options.group.range({ prefix: KEY })).keyValues);
  }

  async #update(change: (old: Setting | undefined) => Setting | Promise<Setting>): Promise<Setting> {
    const { group } = this.#options;
    const { signal } = this.#stopped;
    for (;;) {
      const { keyValues } = await group.range({ prefix: KEY }, { signal });
      const before = keyValues.find(({ key }) => key === KEY);
      const after = await change(settingIn(keyValues));
      const { snapshots, ...backups } = after;
      const compare = [{ key: KEY, target: 'version', op: '=', value: before?.version ?? 0 } as const];
      const success = [
        { op: 'put', key: KEY, value: JSON.stringify(backups) } as const,
        { op: 'put', key: SNAPSHOTS_KEY, value: JSON.stringify(snapshots) } as const,
      ];
      if ((await group.transaction({ compare, success, failure: [] }, { signal })).succeeded) return after;
    }
  }

  #updateInventory(change: (old: Inventory) => Inventory): Promise<Inventory> {
    return this.#updateKey(INVENTORY_KEY, (found) => change(inventoryIn(found)));
  }

  #updateOwner(change: (old: Owner) => Owner): Promise<Owner> {
    return this.#updateKey(OWNER_KEY, (found) => ({ ...ownerIn(found), ...change(ownerIn(found)) }));
  }

  async #updateKey<T>(key: string, change: (found: readonly KeyValue[]) => T): Promise<T> {
    const { group } = this.#options;
    for (;;) {
      const { keyValues } = await group.range({ prefix: key });
      const after = change(keyValues);
      const compare = [{ key, target: 'version', op: '=', value: keyValues[0]?.version ?? 0 } as const];
      const success = [{ op: 'put', key, value: JSON.stringify(after) } as const];
      if ((await group.transaction({ compare, success, failure: [] })).succeeded) return after;
    }
  }

  #scheduleOf({ schedule, timeZone }: Backups): Schedule {
    const expression = PRESETS.get(schedule) ?? schedule.replace(/^(\d\d?):(\d\d)$/, '$2 $1 * * *');
    if (isCronExpression(expression)) return (this.#options.schedule ?? cronSchedule)(expression, timeZone);
    throw new LatticeError(
      'USAGE',
      'The schedule must be hourly, daily, weekly, a time such as 03:30, a cron expression or off.',
    );
  }

  #nextMs(backups: Backups): number {
    const schedule = this.#scheduleOf(backups);
    const nextMs = schedule.nextMs();
    schedule.stop();
    return nextMs;
  }
}

type Advice = Pick<BackupsView, 'asksForCopy' | 'needsSheet' | 'lacksRoom'>;

const idOf = (recoveryKey: string): string => hash('sha256', recoveryKey).slice(0, 16);

function isSameTarget(a: Setting, b: Setting): boolean {
  return (
    a.gateway === b.gateway &&
    a.folder === b.folder &&
    kindOf(a) === kindOf(b) &&
    a.snapshots.secret === b.snapshots.secret
  );
}
