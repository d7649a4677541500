import { join } from 'node:path';
import type { Logger } from 'pino';
import { factsOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { HOUR_MS, type Timer } from '../../../core/base/time/index.ts';
import { isRemoteAddress } from '../../../core/operations/backup-remote.ts';
import type { Backups, BackupsView } from '../../../core/operations/backups.ts';
import { cronSchedule, isCronExpression, type Schedule } from '../scheduler/index.ts';
import { AUTOMATIC_FOLDER, isAutomatic } from './automatic.ts';
import type { Run, WriteBackup } from './command.ts';
import { writeToFolder } from './files.ts';
import { isPaused, type Node, predatesRotation } from './health.ts';
import type { BackupRecords } from './records.ts';
import { isSameTarget, keepOption, remoteOf, type Setting } from './setting.ts';

const PRESETS = new Map([
  ['hourly', '0 * * * *'],
  ['daily', '0 3 * * *'],
  ['weekly', '0 3 * * 0'],
]);
/** The wait after a start, for the node's other services; it doubles with each failure. */
export const RETRY_MS = { min: 10_000, max: HOUR_MS };

export interface RunnerOptions extends Node {
  site: string;
  gateway: string;
  write: WriteBackup;
  log: Logger;
  /** Default: cronSchedule. */
  schedule?: (expression: string, timeZone: string) => Schedule;
}

/** Makes the backups while the setting names this gateway, retries them, and records how they ended. */
export class BackupRunner {
  setting: Setting | undefined;
  progress: { shown: BackupsView['progress']; atMs: number } | undefined;
  running: Promise<void> | undefined;
  readonly #options: RunnerOptions;
  readonly #records: BackupRecords;
  readonly #signal: AbortSignal;
  #schedule: Schedule | undefined;
  #retry: Timer | undefined;

  constructor(options: RunnerOptions, records: BackupRecords, signal: AbortSignal) {
    [this.#options, this.#records, this.#signal] = [options, records, signal];
  }

  /** Applies a setting. A backup that is due starts after `waitMs`. */
  follow(backups: Setting | undefined, waitMs = 0): void {
    const { gateway, clock } = this.#options;
    this.setting = backups;
    this.#schedule?.stop();
    this.#retry?.cancel();
    this.#schedule = undefined;
    if (backups?.gateway !== gateway || backups.schedule === 'off' || this.#signal.aborted) return;
    if (this.running !== undefined || isPaused(backups, this.#options) || predatesRotation(backups, this.#options))
      return;
    // A restored or copied site must not write into the original's data folder.
    if (isAutomatic(backups.folder) && backups.folder !== join(this.#options.meshDir, AUTOMATIC_FOLDER)) return;
    const run = (): void => {
      this.running ??= this.#run(backups).finally(() => {
        this.running = undefined;
        this.follow(this.setting);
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
    const signal = this.#signal;
    const [atMs, beganMs] = [Math.floor(clock.wallMs()), clock.monotonicMs()];
    const onProgress: Run['onProgress'] = (shown) => {
      this.progress = { shown, atMs: clock.monotonicMs() };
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
    this.progress = undefined;
    if (signal.aborted) return;
    const lacksRoom = isAutomatic(backups.folder) && outcome.error?.includes('DISK_FULL: ');
    if (outcome.error !== undefined && !lacksRoom)
      log.error({ code: 'BACKUP_FAILED', reason: outcome.error }, 'backup failed');
    // The setting may have changed during the run.
    const ended = (now = backups): Setting => {
      if (!isSameTarget(now, backups)) return now;
      const next = { error: undefined, failures: 0, dueMs: now.schedule === 'off' ? 0 : this.nextMs(now) };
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
    this.setting = await this.#records.update(ended).catch(() => ended(this.setting));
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
    const { address: file, input } = remoteOf(setting, this.#options.keys);
    const { bytes, warnings, keep } = await write(['--snapshot', file, ...keepOption(setting)], run, input);
    return { file, bytes, warnings, keep, isOffDisk: true };
  }

  #scheduleOf({ schedule, timeZone }: Backups): Schedule {
    const expression = PRESETS.get(schedule) ?? schedule.replace(/^(\d\d?):(\d\d)$/, '$2 $1 * * *');
    if (isCronExpression(expression)) return (this.#options.schedule ?? cronSchedule)(expression, timeZone);
    throw new LatticeError(
      'USAGE',
      'The schedule must be hourly, daily, weekly, a time such as 03:30, a cron expression or off.',
    );
  }

  nextMs(backups: Backups): number {
    const schedule = this.#scheduleOf(backups);
    const nextMs = schedule.nextMs();
    schedule.stop();
    return nextMs;
  }
}
