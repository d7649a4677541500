import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../core/base/errors/index.ts';
import { type EncryptionKey, findKeyNote, keyFor } from '../../../core/base/files/index.ts';
import { type Random, randomDigits } from '../../../core/base/random/index.ts';
import type { Timer } from '../../../core/base/time/index.ts';
import { isRemoteAddress, parseAddress, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import type {
  BackupsChange,
  BackupsView,
  Drive,
  RecoverySheet,
  SnapshotReport,
} from '../../../core/operations/backups.ts';
import { BACKUP_DEFAULTS } from '../../../core/operations/settings.text.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { type Coordinator, type Followed, follow } from '../../cluster/coordination/index.ts';
import { AUTOMATIC_FOLDER, isAutomatic } from './automatic.ts';
import { defaultSetting, type Here, TEND_MS, tendAutomatic } from './default-schedule.ts';
import { changeDestination } from './destination.ts';
import { listDrives } from './drives.ts';
import { type Advice, adviceOf, isPaused, predatesRotation, problemOf, sheetProblem } from './health.ts';
import { acknowledged, damageIn, type Inventory, inventoryIn, knownIn, withReport } from './inventory.ts';
import { BackupRecords } from './records.ts';
import { readRecoveryKey, sheetOf } from './recovery.ts';
import { prefixOf } from './revocations.ts';
import { BackupRunner, RETRY_MS, type RunnerOptions } from './runner.ts';
import {
  idOf,
  isSameTarget,
  KEY,
  kindOf,
  type Owner,
  ownerIn,
  recoveryKeysOf,
  remoteOf,
  type Setting,
  settingIn,
} from './setting.ts';

const LARGE_FILE_BYTES = 50_000_000;
/** A place with backups of the site, and the key that their secrets need. */
export interface Destination {
  place: string;
  /** Default: `place`. */
  title?: string;
  key: EncryptionKey | undefined;
  /** The schedule writes there, so its drive should be present. */
  isRequired?: boolean | undefined;
  remote?: { login: RemoteLogin; hostKeys?: string | undefined };
}

export interface ScheduledBackupsOptions extends RunnerOptions, Here {
  group: Pick<Coordinator, 'get' | 'range' | 'watch' | 'transaction'>;
  /** Whether a site without a schedule makes automatic snapshots. */
  hasDefault?: boolean;
  /** Whether the site has a month of readings on only one disk, and so depends on its backups. */
  needsCopy?: (() => Promise<boolean>) | undefined;
  random: Random;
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
  readonly #records: BackupRecords;
  readonly #runner: BackupRunner;
  /** Undefined until the KV store has been read. */
  #known: { owner: Owner; inventory: Inventory } | undefined;
  #tending: Timer | undefined;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
    this.#records = new BackupRecords(options.group, this.#stopped.signal);
    this.#runner = new BackupRunner(options, this.#records, this.#stopped.signal);
  }

  /** Follows the setting until `stop`. Never rejects. */
  start(): Promise<void> {
    const apply = ({ records, changed, isReload }: Followed): void => {
      const all = [...records.values()];
      this.#known = { owner: ownerIn(all), inventory: inventoryIn(all) };
      if (changed.length > 0) this.#runner.follow(settingIn(all), isReload ? RETRY_MS.min : 0);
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
      if (this.#known && !this.#runner.running)
        await tendAutomatic(this.#runner.setting, this.#records, this.#options).catch((error) =>
          log.debug({ reason: messageOf(error) }, 'failed to tend the snapshots'),
        );
      if (!this.#stopped.signal.aborted) this.tendAfter(TEND_MS.every);
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#tending?.cancel();
    this.#runner.follow(undefined);
    await this.#runner.running;
  }

  /** A failure is reported by the gateway that makes the backups, and their absence by all. */
  get problems(): Finding[] {
    const backups = this.#runner.setting;
    const isOwn = !backups || backups.schedule === 'off' || backups.gateway === this.#options.gateway;
    const found = damageIn(this.#known?.inventory ?? []);
    const damage = found && { ...found, reason: `${found.reason} Or run \`lattice backups --ack\`.` };
    const own = isOwn ? [damage, sheetProblem(backups, this.#known?.owner ?? {}, this.#options)] : [];
    return [backups && problemOf(backups, this.#options, isOwn, this.#runner.progress?.atMs), ...own].filter(
      (finding) => finding !== undefined,
    );
  }

  get advice(): Advice | undefined {
    return this.#known && this.#options.hasDefault
      ? adviceOf(this.#runner.setting, this.#known.owner, this.#options)
      : undefined;
  }

  get hasBackups(): boolean {
    return Boolean(this.#runner.setting?.last ?? this.#known?.inventory.some(({ kept }) => kept.length > 0));
  }

  get recoveryKeys(): string[] {
    return recoveryKeysOf(this.#runner.setting, this.#options.keys);
  }

  /** The schedule's destination, and the folders of other snapshots. A restored site has none of the original's until it writes there. */
  destinations(): Destination[] {
    const [{ meshDir, gateway }, setting] = [this.#options, this.#runner.setting];
    const [dataKey, recoveryKey] = [keyFor(meshDir), readRecoveryKey(this.recoveryKeys[0] as string)];
    const known = this.#known?.inventory.filter(({ kept, key }) => kept.length > 0 && key === prefixOf(dataKey)) ?? [];
    const folders = known.map(({ place }) => place);
    const isOwn = setting?.last && setting.gateway === gateway && !isPaused(setting, this.#options);
    if (isOwn && kindOf(setting) === 'files') folders.push(setting.folder);
    const [own, isOn] = [join(realpathSync(meshDir), AUTOMATIC_FOLDER), isOwn && setting.schedule !== 'off'];
    const isScheduled = (place: string): boolean =>
      place === setting?.folder || known.some((each) => each.place === place && each.isScheduled);
    const all = [...new Set(folders)].map((place): Destination => {
      if (place === own) return { place, key: dataKey };
      return { place, key: dataKey ?? recoveryKey, isRequired: isOn && isScheduled(place) };
    });
    if (!isOwn || !isRemoteAddress(setting.folder) || predatesRotation(setting, this.#options)) return all;
    const [title, remote] = [setting.folder, remoteOf(setting, this.#options.keys)];
    return [...all, { place: `${title} ${prefixOf(recoveryKey)}`, title, key: recoveryKey, remote }];
  }

  async view(): Promise<BackupsView> {
    const { needsCopy, hasDefault } = this.#options;
    const keyValues = await this.#records.all();
    const setting = settingIn(keyValues) ?? (hasDefault ? defaultSetting(this.#options, TEND_MS.first) : undefined);
    const [advice, damage] = [
      adviceOf(setting, ownerIn(keyValues), this.#options),
      damageIn(inventoryIn(keyValues))?.reason,
    ];
    const hasDamage = damage !== undefined || undefined;
    const last = setting?.last;
    const lacksCopy = (advice.asksForCopy && (await needsCopy?.())) || undefined;
    if (setting === undefined) return { ...advice, lacksCopy, problem: damage, hasDamage };
    const [{ snapshots: _, ...backups }, kind] = [setting, kindOf(setting)];
    return {
      backups,
      problem: problemOf(setting, this.#options, true, this.#runner.progress?.atMs)?.reason ?? damage,
      hasDamage,
      kind,
      ...advice,
      ...(isRemoteAddress(backups.folder) && { remote: parseAddress(backups.folder) }),
      isAutomatic: isAutomatic(backups.folder) || undefined,
      progress: this.#runner.progress?.shown,
      isPaused: isPaused(setting, this.#options) || undefined,
      lacksCopy,
      suggestsSnapshots: (kind === 'files' && (last?.bytes ?? 0) >= LARGE_FILE_BYTES) || undefined,
    };
  }

  /** Resolves with the snapshots that the site remembers. */
  async report(report: SnapshotReport): Promise<string[]> {
    return knownIn(await this.#records.updateInventory((old) => withReport(old, report)));
  }

  /** Notes a backup, whether it was scheduled or not. */
  async made({ isOffDisk, needsKey }: { isOffDisk: boolean; needsKey: boolean }): Promise<void> {
    const [id, nowMs] = [idOf(await this.recoveryKey()), Math.floor(this.#options.clock.wallMs())];
    await this.#records.updateOwner((old) => ({
      ...(isOffDisk && { copyMs: nowMs }),
      ...(needsKey && old.neededKey?.id !== id && { neededKey: { id, sinceMs: nowMs } }),
    }));
  }

  async keys() {
    const keyValues = await this.#records.all();
    const recoveryKeys = recoveryKeysOf(settingIn(keyValues), this.#options.keys);
    const isSaved = ownerIn(keyValues).savedKey === idOf(recoveryKeys[0] as string);
    return { recoveryKeys, isSaved, isEncrypted: findKeyNote(this.#options.meshDir) !== undefined };
  }

  /** Where the backups are, and for a remote the input that `lattice restore` needs to open it. */
  async destination(): Promise<[place?: string | undefined, input?: string]> {
    const setting = await this.#records.read();
    if (!setting || !isRemoteAddress(setting.folder)) return [setting?.folder];
    const { address, input } = remoteOf(setting, this.#options.keys);
    return [address, input];
  }

  drives(): Promise<Drive[]> {
    return listDrives(this.#options.meshDir);
  }

  /** The recovery key of new backups. */
  async recoveryKey(): Promise<string> {
    return (await this.keys()).recoveryKeys[0] as string;
  }

  async sheet(): Promise<RecoverySheet> {
    const [setting, { recoveryKeys, isSaved }] = [await this.#records.read(), await this.keys()];
    const remote = setting && isRemoteAddress(setting.folder) ? remoteOf(setting, this.#options.keys) : undefined;
    const recoveryKey = remote?.recoveryKey ?? (recoveryKeys[0] as string);
    await this.#records.updateOwner(() => ({ savedKey: idOf(recoveryKey) }));
    // A folder's earlier snapshots can be sealed now, so the next run is due.
    const isDue =
      !remote && !isSaved && setting?.last && kindOf(setting) === 'snapshots' && !isAutomatic(setting.folder);
    if (setting)
      await this.#records.update((old = setting) => ({
        ...old,
        dueMs: isDue ? Math.min(old.dueMs, Math.floor(this.#options.clock.wallMs())) : old.dueMs,
        snapshots: { ...old.snapshots, needsSheet: undefined, sheetDueMs: undefined },
      }));
    const otherKeys = recoveryKeys.filter((each) => each !== recoveryKey);
    const sheet = sheetOf(this.#options.site, remote?.login, recoveryKey, remote?.hostKeys);
    return { ...sheet, ...(otherKeys.length > 0 && { otherKeys }) };
  }

  /** Choosing a destination moves the backups to this gateway. The first one there starts at once. Throws USAGE. */
  async change({ ack, declineCopy, ...change }: BackupsChange): Promise<BackupsView> {
    const { gateway, host, timeZone, clock, random } = this.#options;
    if (ack) await this.#records.updateInventory((all) => all.map(acknowledged));
    if (declineCopy !== undefined) await this.#records.updateOwner(() => ({ isCopyDeclined: declineCopy }));
    if ((ack || declineCopy !== undefined) && Object.values(change).every((value) => value === undefined))
      return this.view();
    const before = await this.#records.read();
    const { folder } = await this.#records.update(async (old) => {
      const { schedule = old?.schedule ?? BACKUP_DEFAULTS.schedule, keep = old?.keep ?? BACKUP_DEFAULTS.keep } = change;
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
      const laterMs = schedule === 'off' ? 0 : this.#runner.nextMs(next);
      const isCovered = !place && old?.last && isSameTarget(old, next) && !old.error && old.dueMs > clock.wallMs();
      return { ...next, dueMs: isCovered ? laterMs : Math.floor(clock.wallMs()) };
    });
    if (before && before.folder !== folder)
      await this.#records.updateInventory((all) =>
        all.map((one) => (one.isScheduled ? { ...acknowledged(one), isScheduled: false } : one)),
      );
    return this.view();
  }

  /** Moves the schedule to the site's new time zone. A backup that is due stays due. */
  async setTimeZone(timeZone: string): Promise<void> {
    const backups = await this.#records.read();
    if (backups === undefined || backups.timeZone === timeZone) return;
    await this.#records.update((old = backups) => {
      const isWaiting = old.schedule !== 'off' && old.dueMs > this.#options.clock.wallMs();
      return { ...old, timeZone, dueMs: isWaiting ? this.#runner.nextMs({ ...old, timeZone }) : old.dueMs };
    });
  }
}
