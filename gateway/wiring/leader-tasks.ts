import { hostname } from 'node:os';
import type { Registry } from 'prom-client';
import { siteRootKey } from '../../core/auth/index.ts';
import { codeOf } from '../../core/base/errors/index.ts';
import type { Clock, TimeTrust } from '../../core/base/time/index.ts';
import { outputOf } from '../../core/clients/store-client/index.ts';
import type { GatewayStatus, JobsView } from '../../core/protocol/index.ts';
import { runningTrial } from '../../core/site/trial/index.ts';
import { type AuditAuthor, enrolInBackground } from '../cluster/audit-log/index.ts';
import type { Consensus } from '../cluster/bootstrap/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { EditLog } from '../edits/index.ts';
import { backupCommand, monthOfReadings, ScheduledBackups } from '../jobs/backups/index.ts';
import { StoreMaintenance, type TouchedMinutes, TouchReporter } from '../jobs/rollups/index.ts';
import {
  auditVerifyJob,
  fillJobMetrics,
  type Job,
  JobRunner,
  jobsView,
  readJobRecords,
  StoreRepairs,
  storeUsageJob,
} from '../jobs/scheduler/index.ts';
import {
  asFencedStore,
  type FencedStore,
  influxRollupStore,
  type RollupMember,
  repairPairs,
  rollupMembers,
  type TimeSeriesStore,
} from '../outputs/index.ts';
import { MapReconciler, type Suspicions } from '../pipeline/shards/index.ts';
import type { LiveSettings } from '../settings/index.ts';
import type { GatewayDeps } from './deps.ts';

export interface LeaderTasksOptions extends GatewayDeps {
  config: GatewayConfig;
  agreement: Consensus;
  author: AuditAuthor;
  store: TimeSeriesStore;
  suspicions: Suspicions;
  /** The minutes for which this gateway has stored readings. */
  touched: TouchedMinutes;
  /** The number of records dropped while a store was down. */
  missed: () => number;
  lateFromMs?: (sinceMs: number) => number;
  edits: EditLog;
  settings: LiveSettings;
  meshClock: Clock;
  /** Whether mesh time is in doubt. While it is, retention does not follow mesh time. */
  timeTrust: Pick<TimeTrust, 'doubt'>;
}

/** The site-wide tasks that a gateway runs as leader: jobs, repairs and the shard map. Backups run on one chosen gateway. */
export class LeaderTasks {
  /** Undefined for a hand-written configuration. */
  readonly backups: ScheduledBackups | undefined;
  readonly #options: LeaderTasksOptions;
  readonly #runner: JobRunner;
  /** Undefined unless at least two stores can be compared. */
  readonly #repairs: StoreRepairs | undefined;
  readonly #clients: readonly Pick<TimeSeriesStore, 'close'>[];
  /** Undefined for an engine without retention policies. */
  readonly #rollupStore: FencedStore | undefined;
  readonly #rollupMembers: readonly RollupMember[];
  readonly #shards: MapReconciler;
  readonly #reporter: TouchReporter | undefined;
  readonly #stopped = new AbortController();
  #stopListening: () => void = () => {};
  #enrolling: Promise<void> = Promise.resolve();

  constructor(options: LeaderTasksOptions) {
    const { config, agreement, author, suspicions, touched, meshClock, clock, random, log } = options;
    this.#options = options;
    const shared = {
      clock,
      log,
      onLeadership: (listener: (token: number | undefined) => void) => agreement.onLeadership(listener),
      // The fencing scope includes the driver, since Raft terms and etcd revisions are not comparable as tokens.
      scope: `${config.site}/leader/${agreement.driver}`,
    };
    const { coordinator } = agreement;
    const { pairs, sides } = repairPairs(config.store, config.copies, { clock });
    const influx = influxRollupStore(config.store, { clock });
    this.#rollupStore = asFencedStore(options.store) ?? influx;
    this.#rollupMembers = rollupMembers(config.store, { clock });
    this.#clients = [...sides, ...this.#rollupMembers, ...(influx ? [influx] : [])];
    const schedule = config.jobs.repair;
    const { missed, lateFromMs, edits } = options;
    // Marks the minute of each repaired reading, so that its rollups are recomputed.
    const onRepaired = (atMs: number): void => touched.note(atMs);
    this.#repairs =
      pairs.length === 0
        ? undefined
        : new StoreRepairs({ schedule, pairs, clock: meshClock, missed, lateFromMs, edits, onRepaired });
    this.#runner = new JobRunner({
      ...shared,
      coordinator,
      gateway: config.id,
      jobs: this.#jobs(),
      random: random.fork('jobs'),
    });
    // Also requires `meshDir`, since a hand-written configuration can use the `embedded` store driver with the URL of an InfluxDB server.
    const isEmbedded = config.admin?.meshDir !== undefined && outputOf(config.store).isEmbedded;
    if (isEmbedded) touched.disable();
    this.#reporter =
      this.#rollsUp && !isEmbedded
        ? new TouchReporter({ touched, coordinator, gateway: config.id, clock: meshClock, log })
        : undefined;
    const meshDir = config.admin?.meshDir;
    if (meshDir !== undefined) {
      const [{ site }, timeZone] = [config, () => options.settings.current.timeZone];
      const node = { site, timeZone, gateway: config.id, host: hostname(), meshDir, write: backupCommand(meshDir) };
      const storeNodes = Object.entries(config.machines ?? {}).flatMap(([part, on]) =>
        part.startsWith('store') ? [on] : [],
      );
      const isReplicated = new Set(storeNodes).size > 1 && config.store.group?.copies !== 1;
      const needsCopy = isEmbedded && !isReplicated ? monthOfReadings(options.store, meshClock, meshDir) : undefined;
      this.backups = new ScheduledBackups({
        ...node,
        keys: config,
        needsCopy,
        isReplicated,
        // Only `lattice serve` sets `machines`.
        hasDefault: config.machines !== undefined && !runningTrial(),
        group: coordinator,
        clock,
        random: random.fork('backups'),
        log,
      });
    }
    this.#shards = new MapReconciler({
      ...shared,
      group: coordinator,
      author,
      suspicions,
      random: random.fork('shards'),
    });
  }

  start(): void {
    this.#enrolling = enrolInBackground(this.#options, this.#stopped.signal);
    this.#shards.start();
    void this.backups?.start();
    this.#reporter?.start();
    this.#stopListening = this.#options.agreement.onMembers((names) => this.#shards.setMembers(names));
  }

  /** Registers a scheduled job. Call it from a feature's `start`. */
  addJob(job: Job): void {
    this.#runner.add(job);
  }

  startJobs(): void {
    this.#runner.start();
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#stopListening();
    await Promise.all([
      this.#runner.stop(),
      this.#reporter?.stop(),
      this.#shards.stop(),
      this.backups?.stop(),
      this.#enrolling,
    ]);
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  get repairs(): NonNullable<GatewayStatus['repairs']> {
    return this.#repairs?.status.filter(({ state }) => state !== 'waits') ?? [];
  }

  get problems(): NonNullable<GatewayStatus['problems']> {
    return [...this.#runner.problems, ...(this.backups?.problems ?? [])];
  }

  fillMetrics(registry: Registry): void {
    fillJobMetrics(registry, this.#runner);
  }

  /** The scheduled jobs; available on every gateway. */
  async view(): Promise<JobsView> {
    const { agreement } = this.#options;
    const [{ leader }, records] = await Promise.all([agreement.status(), readJobRecords(agreement.coordinator)]);
    return jobsView(this.#runner.jobs, records, leader);
  }

  /** Runs a job now if this gateway leads and has it, and returns whether it did. */
  tryRun(name: string, onBusy?: () => void): boolean {
    try {
      return Boolean(this.runNow(name));
    } catch (error) {
      if (codeOf(error) === 'JOB_RUNNING') onBusy?.();
      return false;
    }
  }

  /** Throws JOB_UNKNOWN, JOB_RUNNING, or JOBS_ELSEWHERE if this gateway is not the leader. */
  runNow(name: string): { startedAtMs: number } {
    return this.#runner.runNow(name);
  }

  #jobs(): Job[] {
    const { config, agreement, log } = this.#options;
    const { jobs, siteKey } = config;
    const group = agreement.coordinator;
    const all = [
      auditVerifyJob({
        schedule: jobs['ledger-verify'],
        group,
        trust: () => ({ rootKey: siteRootKey(siteKey).publicKey }),
        publish: (verdict) => log.info({ verdict }, 'audit log checked'),
      }),
      ...this.#storeJobs(),
      ...(this.#repairs === undefined ? [] : [this.#repairs.job()]),
    ];
    return all.filter(({ schedule }) => schedule !== 'off');
  }

  #storeJobs(): Job[] {
    const { config, agreement, store, meshClock, timeTrust, settings } = this.#options;
    const { jobs, site, retention } = config;
    const fenced = asFencedStore(store);
    const rollupStore = this.#rollupStore;
    if (rollupStore === undefined) return [];
    const upkeep = new StoreMaintenance({
      store: rollupStore,
      members: this.#rollupMembers,
      betweenEdits: this.#options.edits.inTurn,
      database: config.store.database,
      coordinator: agreement.coordinator,
      clock: meshClock,
      retention,
      readRetentionDays: async (signal) => settings.view(await settings.read({ signal })).settings.retentionDays,
      isRolledUp: this.#rollsUp,
      isExternal: !outputOf(config.store).isEmbedded,
      timeTrust,
    });
    return [
      ...(fenced ? [storeUsageJob({ schedule: jobs['store-usage'], site, store: fenced, clock: meshClock })] : []),
      upkeep.rollupJob(jobs.rollups),
      upkeep.retentionJob(jobs.retention),
    ];
  }

  get #rollsUp(): boolean {
    return this.#options.config.jobs.rollups !== 'off' && this.#rollupStore !== undefined;
  }
}
