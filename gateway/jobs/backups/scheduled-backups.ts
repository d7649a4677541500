import { join, normalize } from 'node:path';
import type { Logger } from 'pino';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { type ErrorCode, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { type Backups, type BackupsChange, type BackupsView, backupsSchema } from '../../../core/operations/backups.ts';
import { type Random, randomDigits } from '../../../core/random/index.ts';
import type { Clock, Timer } from '../../../core/time/index.ts';
import { type Coordinator, type Followed, follow } from '../../cluster/coordination/index.ts';
import { cronSchedule, isCronExpression, type Schedule } from '../scheduler/index.ts';
import { checkFolder, type WriteBackup, writeAndRotate } from './files.ts';

const KEY = 'lattice/backups';
const PRESETS = new Map([
  ['hourly', '0 * * * *'],
  ['daily', '0 3 * * *'],
  ['weekly', '0 3 * * 0'],
]);
/** The wait after a start, for the node's other services; it doubles with each failure. */
const RETRY_MS = { min: 10_000, max: 3_600_000 };
const OVERDUE_MS = 15 * 60_000;

export interface ScheduledBackupsOptions {
  site: string;
  gateway: string;
  host: string;
  timeZone: () => string;
  meshDir: string;
  group: Pick<Coordinator, 'get' | 'range' | 'watch' | 'transaction'>;
  write: WriteBackup;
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
  #backups: Backups | undefined;
  #schedule: Schedule | undefined;
  #retry: Timer | undefined;
  #running: Promise<void> | undefined;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
  }

  /** Follows the setting until `stop`. Never rejects. */
  start(): Promise<void> {
    const apply = ({ records, changed, isReload }: Followed): void => {
      if (changed.length > 0) this.#follow(backupsIn(records.get(KEY)?.value), isReload ? RETRY_MS.min : 0);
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
  get problems(): { code: ErrorCode; reason: string }[] {
    const backups = this.#backups;
    const reason = backups && this.#problemOf(backups, backups.gateway === this.#options.gateway);
    return reason === undefined ? [] : [{ code: 'BACKUP_FAILED', reason }];
  }

  async view(): Promise<BackupsView> {
    const backups = backupsIn((await this.#options.group.get(KEY))?.value);
    return { backups, problem: backups && this.#problemOf(backups, true) };
  }

  /** Choosing a folder moves the backups to this gateway. The first one there starts at once. Throws USAGE. */
  async change(change: BackupsChange): Promise<BackupsView> {
    const { gateway, host, timeZone, meshDir, clock, random } = this.#options;
    await this.#update(async (old) => {
      const { schedule = old?.schedule ?? 'daily', keep = old?.keep ?? 7 } = change;
      const folder =
        change.folder === undefined && old ? undefined : normalize(change.folder ?? join(meshDir, 'backups'));
      const place = folder && { folder, gateway, host, timeZone: timeZone(), ...(await checkFolder(folder, meshDir)) };
      const next = { id: randomDigits(random, 1, 36), ...old, ...place, schedule, keep, failures: 0 } as Backups;
      const laterMs = schedule === 'off' ? 0 : this.#nextMs(next);
      const isCovered = !place && old?.last && !old.error && old.dueMs > clock.wallMs();
      return { ...next, dueMs: isCovered ? laterMs : Math.floor(clock.wallMs()) };
    });
    return this.view();
  }

  /** Moves the schedule to the site's new time zone. A backup that is due stays due. */
  async setTimeZone(timeZone: string): Promise<void> {
    const { backups } = await this.view();
    if (backups === undefined || backups.timeZone === timeZone) return;
    await this.#update((old = backups) => {
      const isWaiting = old.schedule !== 'off' && old.dueMs > this.#options.clock.wallMs();
      return { ...old, timeZone, dueMs: isWaiting ? this.#nextMs({ ...old, timeZone }) : old.dueMs };
    });
  }

  #problemOf({ schedule, error, dueMs, last, gateway, host }: Backups, withError: boolean): string | undefined {
    if (schedule === 'off') return undefined;
    if (error !== undefined && withError) return `The scheduled backup failed, and is retried: ${error}`;
    const lateMs = this.#options.clock.wallMs() - dueMs;
    if (lateMs <= OVERDUE_MS + 2 * (last?.durationMs ?? 0)) return undefined;
    return `The backup on ${gateway} (${host}) is ${Math.floor(lateMs / 60_000)} minutes overdue; see \`lattice backups\`.`;
  }

  #follow(backups: Backups | undefined, waitMs = 0): void {
    const { gateway, clock } = this.#options;
    this.#backups = backups;
    this.#schedule?.stop();
    this.#retry?.cancel();
    this.#schedule = undefined;
    if (backups?.gateway !== gateway || backups.schedule === 'off' || this.#stopped.signal.aborted) return;
    if (this.#running !== undefined) return;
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
  async #run(backups: Backups): Promise<void> {
    const { site, meshDir, write, clock, log } = this.#options;
    const { signal } = this.#stopped;
    const [atMs, beganMs] = [Math.floor(clock.wallMs()), clock.monotonicMs()];
    const outcome = await writeAndRotate(backups, { site, meshDir, atMs, write, signal }).then(
      (file) => ({ last: { atMs, durationMs: Math.round(clock.monotonicMs() - beganMs), ...file }, error: undefined }),
      (error: unknown) => ({ error: messageOf(error).slice(0, 500) }),
    );
    if (signal.aborted) return;
    if (outcome.error !== undefined) log.error({ code: 'BACKUP_FAILED', reason: outcome.error }, 'backup failed');
    // The setting may have changed during the run.
    const ended = (now = backups): Backups => {
      if (now.gateway !== backups.gateway || now.folder !== backups.folder) return now;
      if (outcome.error !== undefined) return { ...now, ...outcome, failures: now.failures + 1 };
      return { ...now, ...outcome, failures: 0, dueMs: now.schedule === 'off' ? 0 : this.#nextMs(now) };
    };
    // Also kept in memory, so that `status` shows a failure that the KV store could not record.
    this.#backups = await this.#update(ended).catch(() => ended(this.#backups));
  }

  async #update(change: (old: Backups | undefined) => Backups | Promise<Backups>): Promise<Backups> {
    const { group } = this.#options;
    const { signal } = this.#stopped;
    for (;;) {
      const before = await group.get(KEY, { signal });
      const after = await change(backupsIn(before?.value));
      const compare = [{ key: KEY, target: 'version', op: '=', value: before?.version ?? 0 } as const];
      const success = [{ op: 'put', key: KEY, value: JSON.stringify(after) } as const];
      if ((await group.transaction({ compare, success, failure: [] }, { signal })).succeeded) return after;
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

function backupsIn(value = ''): Backups | undefined {
  return tryParseJson(value, backupsSchema.strip());
}
