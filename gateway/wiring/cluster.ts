import { join } from 'node:path';
import type { Registry } from 'prom-client';
import { loadOrCreateSigningKey } from '../../core/auth/index.ts';
import { fillHlcMetrics } from '../../core/net/http/index.ts';
import { type Clock, PLAUSIBLE_SINCE_MS, StepLog, type TimeDoubt } from '../../core/time/index.ts';
import type { TimeService } from '../api/index.ts';
import { ClockService, type TimeTopics } from '../clock-sync/index.ts';
import { type AuditAuthor, selfEnrolling } from '../cluster/audit-log/index.ts';
import { type Consensus, openConsensus } from '../cluster/bootstrap/index.ts';
import { type Membership, openMembership } from '../cluster/membership/index.ts';
import { Collections, type Declaration, engineOptions } from '../collections/index.ts';
import { consensusOf, type GatewayConfig } from '../config.ts';
import { openSites, type Sites } from '../devices/multi-site/index.ts';
import type { TimeSeriesStore } from '../outputs/index.ts';
import { LiveSettings } from '../settings/index.ts';
import type { GatewayDeps } from './deps.ts';
import { LeaderTasks, type LeaderTasksOptions } from './leader-tasks.ts';

type OwnReadings = Pick<LeaderTasksOptions, 'touched' | 'missed' | 'lateFromMs' | 'edits'>;

/** Wires what the gateways of a site do together: consensus, the audit log, membership, mesh time and the leader's tasks. */
export class ClusterParts {
  readonly #config: GatewayConfig;
  readonly #deps: GatewayDeps;
  /** Gives mesh time, the time that the site's nodes synchronize to. It is only for timestamps; all else uses the machine's clock. */
  readonly meshClock: Clock;
  /** Tracks whether `meshClock` can be trusted, and when it was stepped. */
  readonly timeTrust: StepLog;
  readonly settings: LiveSettings;
  collections!: Collections;
  readonly #declarations: readonly Declaration[];
  #agreement: Consensus | undefined;
  #author: AuditAuthor | undefined;
  #sites: Sites | undefined;
  #leaderTasks: LeaderTasks | undefined;
  #time: ClockService | undefined;
  #membership: Membership | undefined;

  constructor(config: GatewayConfig, deps: GatewayDeps, declarations: readonly Declaration[]) {
    const { clock } = deps;
    this.#config = config;
    this.#deps = deps;
    this.#declarations = declarations;
    this.meshClock = {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => this.#time?.wallMs() ?? clock.wallMs(),
      setTimer: (delayMs, callback, precision) => clock.setTimer(delayMs, callback, precision),
    };
    this.timeTrust = new StepLog(this.meshClock.monotonicMs, () => this.#timeDoubt());
    const defaultZone =
      config.timeZone ?? config.defaultTimeZone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC';
    this.settings = new LiveSettings({ config, defaultZone, clock: this.meshClock, log: deps.log });
  }

  /** Whether the gateway knows the site's synchronized time. */
  get knowsTime(): boolean {
    return this.#time?.isKnown === true;
  }

  /** Whether mesh time may be far behind, as after a boot without a real-time clock. */
  get mayBeBehind(): boolean {
    const doubt = this.timeTrust.doubt();
    return doubt === 'implausible' || doubt === 'behind';
  }

  /** Mesh time and its uncertainty, for hybrid logical timestamps. */
  get stamps() {
    return { clock: this.meshClock, uncertaintyMs: () => this.#time?.uncertaintyMs() ?? Number.POSITIVE_INFINITY };
  }

  get agreement(): Consensus {
    return this.#agreement as Consensus;
  }

  get author(): AuditAuthor {
    return this.#author as AuditAuthor;
  }

  get sites(): Sites {
    return this.#sites as Sites;
  }

  get time(): ClockService {
    return this.#time as ClockService;
  }

  get membership(): Membership {
    return this.#membership as Membership;
  }

  get leaderTasks(): LeaderTasks {
    return this.#leaderTasks as LeaderTasks;
  }

  async open(store: TimeSeriesStore, topics: TimeTopics, readings: OwnReadings): Promise<void> {
    await this.#openConsensus(store, readings);
    await this.settings.open(this.agreement.coordinator);
    await this.#openClock(topics);
  }

  timeService(): TimeService {
    const { time } = this;
    return { status: () => time.status(), set: async (to) => time.set(to) };
  }

  fillMetrics(registry: Registry): void {
    this.#leaderTasks?.fillMetrics(registry);
    const hlc = this.#agreement?.transport.hlc;
    if (hlc !== undefined) fillHlcMetrics(registry, hlc);
  }

  async stop(): Promise<void> {
    this.settings.stop();
    await this.#leaderTasks?.stop();
    await this.#sites?.stop();
    await this.#time?.stop();
    await this.#membership?.stop();
    await this.#agreement?.stop();
  }

  #timeDoubt(): TimeDoubt | undefined {
    if (this.#time !== undefined) return this.#time.doubt();
    if (this.meshClock.wallMs() < PLAUSIBLE_SINCE_MS) return 'implausible';
    return this.knowsTime ? undefined : 'unsynchronized';
  }

  async #openConsensus(store: TimeSeriesStore, readings: OwnReadings): Promise<void> {
    const config = consensusOf(this.#config);
    const { id, site, siteKey, dataDir, members } = this.#config;
    const own = { name: id, site, siteKey, dataDir, members, ...engineOptions(this.#declarations) };
    const agreement = await openConsensus(config, { ...this.#deps, ...own, stamps: this.stamps });
    this.#agreement = agreement;
    const key = await loadOrCreateSigningKey(join(dataDir, 'ledger.key'));
    const author = selfEnrolling({ group: agreement.coordinator, clock: this.#deps.clock }, this.#config, {
      name: id,
      key,
    });
    this.#author = author;
    const access = { group: agreement.coordinator, clock: this.meshClock, author, keys: this.#config };
    this.collections = new Collections(this.#declarations, access);
    this.#sites = openSites(config, agreement, {
      ...this.#deps,
      random: this.#deps.random.fork('sites'),
      site,
      author,
    });
    this.#membership = await openMembership({
      ...this.#deps,
      config: this.#config.membership,
      own: { site, name: id },
      siteKey,
      agreement,
    });
    const suspicions = this.#membership;
    this.#leaderTasks = new LeaderTasks({
      ...this.#deps,
      config: this.#config,
      agreement,
      author,
      ...readings,
      store,
      suspicions,
      settings: this.settings,
      meshClock: this.meshClock,
      timeTrust: this.timeTrust,
    });
  }

  async #openClock(topics: TimeTopics): Promise<void> {
    const { time: config, id, site, siteKey, previousSiteKeys, dataDir, members } = this.#config;
    const { agreement } = this;
    const own = { site, name: id };
    const time = new ClockService({
      config,
      agreement,
      own,
      siteKey,
      previousSiteKeys,
      dataDir,
      topics,
      gateways: members,
      ...this.#deps,
      random: this.#deps.random.fork('clock'),
      onStep: (step) => this.timeTrust.record(step),
    });
    await time.start();
    this.#time = time;
  }
}
