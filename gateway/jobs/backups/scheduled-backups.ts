import { join } from 'node:path';
import type { Logger } from 'pino';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { factsOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { addressOf, isRemoteAddress, parseAddress } from '../../../core/operations/backup-remote.ts';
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
import { type Coordinator, type Followed, follow } from '../../cluster/coordination/index.ts';
import { cronSchedule, isCronExpression, type Schedule } from '../scheduler/index.ts';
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
import { firstRecoveryKey, sheetOf } from './recovery.ts';
import { KEY, keepOption, kindOf, type Setting, SNAPSHOTS_KEY, secretsOf, settingIn } from './setting.ts';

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

export interface ScheduledBackupsOptions {
  site: string;
  gateway: string;
  host: string;
  timeZone: () => string;
  meshDir: string;
  group: Pick<Coordinator, 'get' | 'range' | 'watch' | 'transaction'>;
  keys: SiteKeyRing;
  write: WriteBackup;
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
  readonly #options: ScheduledBackupsOptions;
  readonly #stopped = new AbortController();
  #backups: Setting | undefined;
  #damage: Finding | undefined;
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
      this.#damage = damageIn(inventoryIn([...records.values()]));
      if (changed.length > 0) this.#follow(settingIn([...records.values()]), isReload ? RETRY_MS.min : 0);
    };
    // Without a quorum, the last known setting stays in force.
    return follow(this.#options, { prefix: KEY }, this.#stopped.signal, {
      unloaded: 'wait',
      saved: apply,
      current: apply,
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#follow(undefined);
    await this.#running;
  }

  /** A failure is reported by the gateway that makes the backups, and their absence by all. */
  get problems(): Finding[] {
    const backups = this.#backups;
    const isOwn = !backups || backups.schedule === 'off' || backups.gateway === this.#options.gateway;
    const damage = this.#damage && {
      ...this.#damage,
      reason: `${this.#damage.reason} Or run \`lattice backups --ack\`.`,
    };
    const own = isOwn ? [damage, this.#sheetProblem(backups)] : [];
    return [backups && this.#problemOf(backups, isOwn), ...own].filter((finding) => finding !== undefined);
  }

  async view(): Promise<BackupsView> {
    const { clock, needsCopy } = this.#options;
    const { keyValues } = await this.#options.group.range({ prefix: KEY });
    const [setting, damage] = [settingIn(keyValues), damageIn(inventoryIn(keyValues))?.reason];
    const hasDamage = damage !== undefined || undefined;
    const last = setting?.last;
    const hasCopy = last?.isOffDisk && clock.wallMs() - last.atMs < COPY_AGE_MS_MAX;
    const lacksCopy = (!hasCopy && (await needsCopy?.())) || undefined;
    if (setting === undefined) return { lacksCopy, problem: damage, hasDamage };
    const [{ snapshots, ...backups }, kind] = [setting, kindOf(setting)];
    return {
      backups,
      problem: this.#problemOf(setting, true)?.reason ?? damage,
      hasDamage,
      kind,
      ...(isRemoteAddress(backups.folder) && {
        remote: parseAddress(backups.folder),
        needsSheet: snapshots.needsSheet,
      }),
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

  /**
   * The recovery key that encrypts a downloaded backup. One saved before a site key rotation is not used: it may have leaked with the old
   * site key, and the backup contains the new site key.
   */
  async recoveryKey(): Promise<string> {
    const { siteKey } = this.#options.keys;
    return secretsOf(await this.#read(), { siteKey })?.recoveryKey ?? firstRecoveryKey(siteKey);
  }

  /** Throws USAGE without a remote. */
  async sheet(): Promise<RecoverySheet> {
    const setting = await this.#update((old) => {
      if (old && isRemoteAddress(old.folder))
        return { ...old, snapshots: { ...old.snapshots, needsSheet: undefined, sheetDueMs: undefined } };
      throw new LatticeError('USAGE', 'Only backups to a remote have a recovery sheet.');
    });
    const { login, recoveryKey, hostKeys } = this.#secretsOf(setting);
    return sheetOf(this.#options.site, login, recoveryKey, hostKeys);
  }

  /** Choosing a destination moves the backups to this gateway. The first one there starts at once. Throws USAGE. */
  async change({ ack, ...change }: BackupsChange): Promise<BackupsView> {
    const { gateway, host, timeZone, clock, random } = this.#options;
    if (ack) await this.#updateInventory((all) => all.map(acknowledged));
    if (ack && Object.values(change).every((value) => value === undefined)) return this.view();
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
    if (!setting?.snapshots.needsSheet || setting.schedule === 'off' || !isRemoteAddress(setting.folder))
      return undefined;
    if (this.#options.clock.wallMs() < (setting.snapshots.sheetDueMs ?? 0)) return undefined;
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
    if (outcome.error !== undefined) log.error({ code: 'BACKUP_FAILED', reason: outcome.error }, 'backup failed');
    // The setting may have changed during the run.
    const ended = (now = backups): Setting => {
      if (!isSameTarget(now, backups)) return now;
      if (outcome.error !== undefined) {
        const { error, cause } = outcome;
        return { ...now, error, snapshots: { ...now.snapshots, cause }, failures: now.failures + 1 };
      }
      const snapshots = { ...now.snapshots, isRestored: undefined, adoptsKeep: undefined };
      const keep = Math.min(1_000, (now.snapshots.adoptsKeep && outcome.keep) || now.keep);
      return {
        ...now,
        ...outcome,
        keep,
        snapshots,
        failures: 0,
        dueMs: now.schedule === 'off' ? 0 : this.#nextMs(now),
      };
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

  async #updateInventory(change: (old: Inventory) => Inventory): Promise<Inventory> {
    const [{ group }, key] = [this.#options, INVENTORY_KEY];
    for (;;) {
      const { keyValues } = await group.range({ prefix: key });
      const after = change(inventoryIn(keyValues));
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

function isSameTarget(a: Setting, b: Setting): boolean {
  return (
    a.gateway === b.gateway &&
    a.folder === b.folder &&
    kindOf(a) === kindOf(b) &&
    a.snapshots.secret === b.snapshots.secret
  );
}
