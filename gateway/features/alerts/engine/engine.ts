import { LatticeError } from '../../../../core/errors/index.ts';
import type { AlertsStatus, GatewayStatus } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { randomDigits } from '../../../../core/random/index.ts';
import { type ClockStep, delay } from '../../../../core/time/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { Move, Replacement } from '../../../edits/index.ts';
import { Committer, type NewEvent, type Notifications } from '../../notifications/index.ts';
import { automationFaults, CLOCK_STEP_MS, isOld, type Report } from '../core/index.ts';
import { noDataFindings } from '../delivery/findings.ts';
import { Heartbeat } from '../delivery/heartbeat.ts';
import { AlertSource } from '../delivery/source.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import { InboxWriter, inboxWrite } from '../evaluation/inbox-writer.ts';
import { Overflow } from '../evaluation/overflow.ts';
import { UnconfirmedNotice } from '../evaluation/site-notices.ts';
import { Watcher } from '../evaluation/watcher.ts';
import {
  breachesOfMerge,
  breachesOfMove,
  type CoverageSources,
  type LocationChange,
} from '../no-data/lost-coverage.ts';
import { NoData } from '../no-data/no-data.ts';
import { Excursions } from '../outages/excursions.ts';
import { Stall } from '../outages/stall.ts';
import { backlogOf, isArchiveDue } from '../past/archive.ts';
import type { Directory } from '../state/directory.ts';
import { Mirror } from '../state/mirror.ts';
import { activeAlerts, deliveriesOf } from '../views/views.ts';
import type { EngineInputs } from './engine-inputs.ts';
import { Fallback } from './fallback.ts';
import { Loops } from './loops.ts';
import { Reports } from './reports.ts';
import { Role } from './role.ts';
import { Rounds } from './rounds.ts';
import { SiteViews } from './site-views.ts';

const INTERVAL_MS = { flush: 100, report: 1_000, round: 250, probe: 2_000, save: 5_000, archive: 10_000 };
/** For this long after a device's rename, a change of its location is taken as part of the rename, and raises no `moved` alert. */
const RENAME_MS = 3_600_000;
/**
 * The most alert writes (one per rule) in the transaction that changes a device's location, to stay within the KV store's size limit. Any
 * further rules get their alerts when the gateways see the new location.
 */
const MOVE_WRITES_MAX = 100;
const ANNOUNCED = { max: 1_000, perCommit: 50 };

export interface EngineOptions extends EngineInputs {
  /** A background task that starts with the engine. `stop` waits for it to finish. */
  alongside?: (engine: Engine) => Promise<void>;
}

/**
 * Runs alerting in one gateway. Each gateway checks its own readings against the rules, and the leader also updates the alerts' state and
 * delivers notifications. A gateway without a quorum does the leader's work locally.
 */
export class Engine {
  readonly mirror: Mirror;
  readonly directory: Directory;
  readonly watcher: Watcher;
  readonly excursions: Excursions;
  readonly heartbeat: Heartbeat;
  readonly reports: Reports;
  readonly notifications: Notifications;
  readonly #options: EngineOptions;
  readonly #fallback: Fallback;
  readonly #writer: InboxWriter;
  readonly evaluator: Evaluator;
  readonly #unconfirmed: UnconfirmedNotice;
  readonly #overflow: Overflow;
  readonly #noData: NoData;
  readonly #role: Role;
  readonly #views: SiteViews;
  readonly #rounds: Rounds;
  readonly #loops: Loops;
  readonly #stopped = new AbortController();
  #stops: (() => void)[] = [];
  #running: Promise<void>[] = [];
  /** Present while this gateway updates the alerts' state, as the leader or without a quorum. Aborted when that ends or `#mode` changes. */
  #tenure: AbortController | undefined;
  #mode: Fallback['mode'] = 'shared';
  readonly #users: (() => boolean)[] = [];
  readonly #announced: NewEvent[] = [];
  #unannounced = 0;
  #rulesVersion = 0;
  #saved = { atMs: Number.NEGATIVE_INFINITY, rulesVersion: 0 };
  /** Whether this gateway is producing status reports. A gateway with no peers and no rules produces none. */
  #isReporting = false;
  readonly #stall: Stall;
  readonly #coverage: CoverageSources;

  constructor(options: EngineOptions) {
    const { site, gateway, agreement, clock, random, log } = options;
    const mirror = new Mirror({ ...options, group: agreement.coordinator });
    const onChange = (): void => this.#onMirrored();
    const group = new Fallback({
      ...options,
      group: agreement.coordinator,
      mirror,
      onChange,
      waiting: () => this.watcher.waiting,
    });
    const committer = new Committer(group, mirror);
    const { entryOf, labels } = options;
    const directory = { entryOf, bridgeOf: options.bridgeOf, labelOf: labels.labelOf, locationOf: labels.locationOf };
    const inputs = { ...options, mirror, directory };
    const notifications = options.openNotifications({
      mirror,
      committer,
      source: new AlertSource(inputs),
      signal: this.signal,
      isActing: () => this.isActing,
      peers: () => this.peers(),
      keepRunning: (isNeeded) => this.keepRunning(isNeeded),
    });
    this.#options = options;
    const reports = new Reports(agreement.transport, clock);
    const role = new Role({ ...options, fallback: group, reports });
    [this.mirror, this.notifications, this.reports, this.#role] = [mirror, notifications, reports, role];
    this.#loops = new Loops({ clock, log, signal: this.signal });
    this.#fallback = group;
    const bootId = randomDigits(random, 1, 16);
    this.#writer = new InboxWriter({ group, mirror, gateway, bootId, onQueued: () => this.#loops.wake() });
    this.#stall = new Stall(clock);
    this.#noData = new NoData(inputs);
    this.#coverage = inputs;
    labels.onMoved((device, from) => {
      this.watcher.moved(device);
      if (!labels.isLoaded || options.names.moveSince(device, clock.wallMs() - RENAME_MS) !== undefined) return;
      const change = { device, from, to: labels.locationOf(device) };
      for (const [rule, breach] of breachesOfMove(inputs, change, clock.wallMs())) this.#writer.add(rule, breach);
    });
    const hasOldPeer = (): boolean => this.gateways.length > 1 && this.reports.fresh().some(isOld);
    const hasOldLeader = (): boolean =>
      this.reports.fresh().some(({ role, findsMissingMetrics }) => role === 'leader' && !findsMissingMetrics);
    this.directory = directory;
    const overflow = new Overflow({
      ...options,
      mirror,
      bootId,
      commit: async (events, writes) => {
        if (events.length > 0) return this.notifications.notify(events, writes);
        await group.transaction({ compare: [], success: writes, failure: [] }, { signal: this.signal });
      },
      isGone: (name) =>
        name === gateway ||
        (this.isActing && this.#views.isWarm && !this.peers().some((peer) => peer.gateway === name)),
      onBusy: () => this.#loops.wake(),
      isOver: (rule, device, sinceMs) => this.watcher.isOver(rule, device, sinceMs),
    });
    this.#overflow = overflow;
    this.watcher = new Watcher({
      ...options,
      mirror,
      writer: this.#writer,
      directory,
      hasOldPeer,
      hasOldLeader,
      isAlone: () => role.isAlone,
      settleMs: () => options.seenLagMs,
      onUnsaved: () => {
        if (!group.isUnsaved) this.#loops.wake();
        group.isUnsaved = true;
      },
      overflow,
    });
    this.excursions = new Excursions({
      site,
      timeZone: options.timeZone,
      mirror,
      directory,
      announce: (event) => this.announce(event),
      onBusy: () => this.#loops.wake(),
      nowMs: () => clock.wallMs(),
    });
    this.heartbeat = new Heartbeat({
      ...options,
      mirror,
      peers: () => this.peers(),
      alertingFault: () =>
        this.#stall.reason ??
        (notifications.undelivered().length > 0 ? 'a notification cannot be delivered' : undefined),
    });
    this.evaluator = new Evaluator({
      site,
      mirror,
      committer,
      directory,
      names: options.names,
      sensorOf: (key) => this.#noData.sensorOf(key),
      notifications,
      hasArchive: options.archive !== undefined,
      nowMs: () => clock.wallMs(),
      onUntracked: overflow.note.bind(overflow),
      isMine: (rule, device) => role.isMine(rule, device),
    });
    this.#unconfirmed = new UnconfirmedNotice({ ...options, mirror });
    this.#views = new SiteViews({ ...options, mirror, reports, role, fallback: group, overflow, directory });
    this.#rounds = new Rounds({
      clock,
      mirror,
      reports,
      role,
      committer,
      views: this.#views,
      noData: this.#noData,
      evaluator: this.evaluator,
      dispatcher: notifications.dispatcher,
      stall: this.#stall,
    });
  }

  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  get gateways(): readonly string[] {
    return this.#role.gateways;
  }

  get isAlone(): boolean {
    return this.#role.isAlone;
  }

  get isActing(): boolean {
    return this.#role.isActing;
  }

  cause(): string {
    return this.#role.cause().text;
  }

  peers(): Report[] {
    return this.#role.peers();
  }

  /**
   * Keeps probing the KV store while `isNeeded()` is true, even without alert rules, so that the caller can rely on `isAlone` and
   * `isActing`. `isNeeded` is called again when a KV key changes.
   */
  keepRunning(isNeeded: () => boolean): void {
    this.#users.push(isNeeded);
    this.#loops.wake();
  }

  /** Queues an event that no rule's state machine produces. */
  announce(event: NewEvent): void {
    if (this.#announced.length < ANNOUNCED.max) this.#announced.push(event);
    else this.#unannounced++;
    this.#loops.wake();
  }

  /**
   * Raises "no data" alerts for the rules that lose a metric or device when one sensor replaces another. Resolves once the breaches are in
   * the KV store; call it again if it rejects.
   */
  async noteReplaced(move: Move, replacement: Replacement): Promise<void> {
    const { labels, clock } = this.#options;
    const hasLabels = this.mirror.rules.size === 0 || labels.isLoaded;
    const isCurrent = this.mirror.revision > 0 && hasLabels && !this.isAlone;
    for (const [rule, breach] of breachesOfMerge(this.#coverage, move, replacement, clock.wallMs())) {
      const success = [inboxWrite(rule, `${breach.noData?.cause}-${move.id}`, [breach])];
      await this.#fallback.transaction({ compare: [], success, failure: [] }, { signal: this.signal });
    }
    if (!isCurrent || this.isAlone)
      throw new LatticeError('COORDINATION_UNAVAILABLE', 'The alerts cannot be updated yet.');
  }

  /**
   * The KV writes that raise alerts for the rules that stop covering a device when its location changes. Commit them together with the new
   * location, so that a crash cannot lose the alerts.
   */
  writesOfMove(change: LocationChange): Operation[] {
    const atMs = this.#options.clock.wallMs();
    return breachesOfMove(this.#coverage, change, atMs)
      .slice(0, MOVE_WRITES_MAX)
      .map(([rule, breach]) => inboxWrite(rule, `moved-${change.device}-${atMs}`, [breach]));
  }

  start(): void {
    const { agreement, archive, clock, trust } = this.#options;
    const { signal, excursions, heartbeat } = this;
    this.#rounds.start();
    this.#views.start();
    this.#stops = [
      this.reports.listen(),
      ...(trust === undefined ? [] : [trust.onStep((step) => this.#onStep(step))]),
      agreement.onMembers((names) => {
        if (names.length > 0) this.#role.gateways = names;
        this.#loops.wake();
      }),
      agreement.onLeadership((token) => {
        this.#role.isLeader = token !== undefined;
        if (!this.isAlone) this.#renewTenure();
        this.#loops.wake();
      }),
    ];
    const isInUse = (): boolean => this.#isInUse();
    const hasUnsent = (): boolean => this.#writer.unsent > 0;
    const needsProbe = (): boolean => isInUse() || this.heartbeat.isSet || this.#users.some((isNeeded) => isNeeded());
    const canAnnounce = (): boolean => this.#announced.length > 0 && this.mirror.revision > 0;
    const canLead = (): boolean => this.#isReporting && isInUse();
    // A gateway with peers sends them status reports even while there are no rules, so that they have a report when the first rule is
    // added.
    const needsReport = (): boolean => {
      const isNeeded = needsProbe() || this.gateways.length > 1;
      this.#isReporting &&= isNeeded;
      return isNeeded;
    };
    const canArchive = (): boolean => !!archive && this.#role.isLeader && !this.isAlone && isArchiveDue(this.mirror);
    const hasOverflow = (): boolean => this.#overflow.isBusy;
    const [fallback, loops] = [this.#fallback, this.#loops];
    let rounds = 0;
    this.#running = [
      fallback.start(signal).then(() => loops.every(INTERVAL_MS.probe, needsProbe, () => fallback.check(signal))),
      loops.every(
        INTERVAL_MS.round,
        () => fallback.isUnsaved,
        () => this.#saveIfDue(),
      ),
      // `#tick` has its own loop, because the flush loop below can block for a whole write timeout while the KV store is unavailable.
      loops.every(INTERVAL_MS.round, isInUse, async () => this.#tick()),
      loops.every(INTERVAL_MS.round, hasOverflow, () => this.#overflow.check(Math.floor(clock.wallMs()))),
      loops.every(INTERVAL_MS.flush, hasUnsent, () => this.#writer.flush(signal)),
      loops.every(INTERVAL_MS.report, needsReport, async () => {
        if (needsProbe() || rounds++ % 2 === 0) await this.#report();
      }),
      loops.every(
        INTERVAL_MS.report,
        () => this.mirror.rules.size > 0 || this.#stall.reason !== undefined,
        async () => this.#stall.check(this.mirror.rules.size > 0 ? this.reports.fresh() : undefined),
      ),
      loops.every(INTERVAL_MS.round, canLead, () => this.#rounds.run(this.#tenure?.signal)),
      loops.every(INTERVAL_MS.round, canAnnounce, () => this.#commitAnnounced()),
      loops.every(
        INTERVAL_MS.report,
        () => excursions.isBusy,
        async () => excursions.tick(),
      ),
      loops.every(
        INTERVAL_MS.report,
        () => heartbeat.isSet,
        () => heartbeat.tick(signal),
      ),
      loops.every(INTERVAL_MS.archive, canArchive, async () =>
        this.notifications.notify([], [await archive!.save(this.mirror, Math.floor(clock.wallMs()), signal)]),
      ),
      this.#options.alongside?.(this) ?? Promise.resolve(),
    ];
  }

  /** Resolves when `reports` has a recent report from this gateway. */
  async refreshReport(): Promise<void> {
    if (!this.#isReporting) this.reports.share(await this.#ownReport(), this.gateways);
  }

  /** Idempotent. Call it after ingestion stops and before consensus does. */
  async stop(): Promise<void> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + 1_000;
    this.excursions.tick({ isLast: true });
    this.watcher.waiting.stop();
    while (
      !this.signal.aborted &&
      (this.#writer.unsent + this.#announced.length > 0 || this.#overflow.isUnsaved) &&
      clock.monotonicMs() < deadlineMs
    )
      await delay(clock, INTERVAL_MS.flush);
    this.#stopped.abort();
    this.#loops.wake();
    this.#tenure?.abort();
    for (const stop of this.#stops.splice(0)) stop();
    await Promise.all([...this.#running, this.notifications.dispatcher.idle()]);
    await this.#fallback.save();
  }

  /** Undefined while the site has never had a rule, and has no heartbeat. */
  status(): AlertsStatus | undefined {
    const { mirror } = this;
    const heartbeat = this.heartbeat.view();
    if (mirror.rules.size + mirror.head.delivered + mirror.head.retried === 0 && heartbeat === undefined)
      return undefined;
    const active = activeAlerts(mirror, this.#options.clock.wallMs());
    const firing = active.filter(({ state }) => state === 'firing').length;
    return {
      rules: mirror.rules.size,
      pending: active.length - firing,
      firing,
      deliveries: deliveriesOf(mirror),
      archive: this.#options.archive && backlogOf(mirror),
      unsent: this.#writer.unsent + this.#announced.length + this.excursions.unsent,
      discarded:
        this.#writer.discarded +
        this.watcher.waiting.discarded +
        this.#overflow.count +
        this.#unannounced +
        this.excursions.discarded,
      ...(heartbeat && { heartbeat }),
      ...(this.isAlone && { alone: this.cause() }),
    };
  }

  /**
   * The problems that keep rules from being evaluated or notifications from being delivered. Empty unless this gateway acts for the whole
   * site or is cut off from the KV store, to avoid duplicate reports.
   */
  findings(): NonNullable<GatewayStatus['problems']> {
    if (!this.isActing && !this.isAlone) return [];
    const [nowMs, stall] = [this.#options.clock.wallMs(), this.#stall.reason];
    return [
      ...noDataFindings(this.mirror, this.directory, nowMs),
      ...this.notifications.undelivered(),
      ...this.heartbeat.findings(),
      ...(stall === undefined ? [] : [findingOf('ALERT_NO_DATA', { aspect: 'evaluation' }, { cause: stall })]),
    ];
  }

  #renewTenure(): void {
    const isKeeping = this.#mode === 'shared' ? this.#role.isLeader : this.#mode === 'alone';
    this.#tenure?.abort();
    this.#tenure = isKeeping && !this.signal.aborted ? new AbortController() : undefined;
  }

  async #commitAnnounced(): Promise<void> {
    const events = this.#announced.slice(0, ANNOUNCED.perCommit);
    await this.notifications.notify(events);
    this.#announced.splice(0, events.length);
  }

  /**
   * Saves the alert state to the local disk, at most once per INTERVAL_MS.save. A rule change skips that wait, since a gateway that
   * restarts without a quorum has only the rules on its disk.
   */
  async #saveIfDue(): Promise<void> {
    const [atMs, { rulesVersion }] = [this.#options.clock.monotonicMs(), this.mirror];
    if (rulesVersion === this.#saved.rulesVersion && atMs - this.#saved.atMs < INTERVAL_MS.save) return;
    this.#saved = { atMs, rulesVersion };
    await this.#fallback.save();
  }

  #isInUse(): boolean {
    const { revision, rules, states, inbox, queue } = this.mirror;
    const records = rules.size + states.size + inbox.size + queue.size;
    return revision === 0 || records > 0 || this.isAlone;
  }

  #onMirrored(): void {
    if (this.#mode !== this.#fallback.mode) {
      if (this.#mode === 'shared') this.watcher.noteCutOff();
      this.#mode = this.#fallback.mode;
      this.#renewTenure();
    }
    this.#writer.forgetApplied();
    if (this.mirror.rules.size > 0) void this.#options.labels.load();
    // Updates the rule evaluator's time after a rule change, since it needs the current time before it evaluates its first rule.
    if (this.#rulesVersion !== this.mirror.rulesVersion) this.#tick();
    this.#rulesVersion = this.mirror.rulesVersion;
    this.#loops.wake();
  }

  #tick(): void {
    this.watcher.tick(this.#options.clock.wallMs());
  }

  async #report(): Promise<void> {
    try {
      this.reports.share(await this.#ownReport(), this.gateways);
    } finally {
      this.#isReporting = true;
      this.#loops.wake();
    }
  }

  async #ownReport(): Promise<Report> {
    const own = await this.#options.report();
    this.watcher.isCaughtUp = own.currentShards.length > 0;
    const currentShards = this.mirror.revision > 0 ? own.currentShards : [];
    const role = this.isAlone ? 'alone' : this.#role.isLeader ? 'leader' : 'follower';
    const automations = automationFaults(this.#options.automationProblems());
    for (const event of this.#unconfirmed.step(automations.unconfirmed, this.isAlone)) this.announce(event);
    return {
      ...this.#stall.report(this.#writer),
      automations,
      findsMissingMetrics: true,
      hasRelay: true,
      hasScopes: true,
      ...own,
      currentShards,
      role,
      heartbeat: this.heartbeat.isSet ? this.heartbeat.own : undefined,
      gateway: this.#options.gateway,
      lagging: [...this.watcher.lagging],
    };
  }

  #onStep(step: ClockStep): void {
    if (step.cause === 'suspend' || Math.abs(step.byMs) < CLOCK_STEP_MS) return;
    this.evaluator.clockStep = step;
    this.#views.onClockStep();
    this.#noData.onClockStep(this.#options.clock.wallMs());
  }
}
