import type { Logger } from 'pino';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import { inSlices } from '../../core/collections/index.ts';
import { codeOf, messageOf } from '../../core/errors/index.ts';
import { type AlertsStatus, type GatewayStatus, shardOf } from '../../core/protocol/index.ts';
import { type Random, randomDigits } from '../../core/random/index.ts';
import { type Clock, type ClockStep, delay, type TimeTrust } from '../../core/time/index.ts';
import type { LabelMirror } from '../admin/index.ts';
import type { Detector } from '../analytics/anomalies/index.ts';
import type { Consensus } from '../cluster/bootstrap/index.ts';
import type { Operation } from '../cluster/coordination/index.ts';
import type { Transport } from '../cluster/transport/index.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import { type DeviceEntry, STEP_SPREAD_MS } from '../devices/registry/index.ts';
import type { DeviceNames } from '../edits/index.ts';
import { BrokerOutage } from './broker-outage.ts';
import { Committer } from './committer.ts';
import {
  automationFaults,
  CLOCK_STEP_MS,
  isAboutDevices,
  isOld,
  type Report,
  type Rule,
  type SiteView,
  subjectOf,
} from './core/index.ts';
import type { Directory } from './directory.ts';
import { Dispatcher } from './dispatcher.ts';
import { Evaluator, type NewEvent } from './evaluator.ts';
import { Excursions } from './excursions.ts';
import { Fallback, type FallbackOptions } from './fallback.ts';
import { noDataFindings, undeliveredFindings } from './findings.ts';
import { Heartbeat, type HeartbeatOptions } from './heartbeat.ts';
import { InboxWriter } from './inbox-writer.ts';
import { Mirror } from './mirror.ts';
import { NoData, type NoDataOptions } from './no-data.ts';
import { Overflow } from './overflow.ts';
import type { Head } from './records.ts';
import { Reports } from './reports.ts';
import { UnconfirmedNotice } from './site-notices.ts';
import { Stall } from './stall.ts';
import { Targets, type TargetsOptions } from './targets.ts';
import { activeAlerts, deliveriesOf } from './views.ts';
import { Watcher, type WatcherOptions } from './watcher.ts';

const INTERVAL_MS = { flush: 100, report: 1_000, round: 250, fullRound: 1_000, probe: 2_000, save: 5_000 };
/** After a start, other gateways and the devices need this long to connect. */
const WARM_UP_MS = 15_000;
/** For this long, the leader waits for a gateway that may have changes to merge, which avoids most duplicates. */
const MERGE_WAIT_MS = 8_000;
/** Nodes that are found down within this time of losing the KV store count as down since that loss. */
const BACKDATE_MS = 20_000;
/** A full round reads every last-seen time, so a large fleet has fewer of them. */
const ROUND_MS_PER_DEVICE = 0.1;
/** The check for rules without data reads more of each device. */
const SCAN = { intervalMs: 10_000, msPerDevice: 0.5 };
/** For this long after a rename, a location that disappears is just following its device. */
const RENAME_MS = 3_600_000;
const ANNOUNCED = { max: 1_000, perCommit: 50 };
const PASSING = ['COORDINATION_UNAVAILABLE', 'COORDINATION_TIMEOUT', 'FENCED'];

export interface EngineOptions
  extends Pick<TargetsOptions, 'publish' | 'stores' | 'publicUrl' | 'units'>,
    Pick<NoDataOptions, 'reporting' | 'hasLogin'>,
    Pick<FallbackOptions, 'disk' | 'isDiskUnwritable'> {
  site: string;
  gateway: string;
  timeZone: () => string | undefined;
  machines?: SiteView['machines'];
  sites?: SiteView['sites'];
  storage: HeartbeatOptions['storage'];
  /** Runs from the start, and is awaited at the stop. */
  alongside?: (engine: Engine) => Promise<void>;
  keys: SiteKeyRing;
  agreement: Pick<Consensus, 'coordinator' | 'onLeadership' | 'onMembers'> & {
    transport: Pick<Transport, 'send' | 'onFrame' | 'isUp'>;
  };
  devices: Pick<FleetState['devices'], 'lastSeen'> & { entries(): Iterable<DeviceEntry | undefined> };
  entryOf: Directory['entryOf'];
  labels: LabelMirror;
  names: DeviceNames;
  freshnessOf: WatcherOptions['freshnessOf'];
  /** How far the devices' last-seen times may be behind. */
  seenLagMs: number;
  detector: () => Pick<Detector, 'anomalyOf' | 'monitors'> | undefined;
  report: () => Promise<Omit<Report, 'gateway' | 'lagging'>>;
  automationProblems: () => GatewayStatus['problems'];
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  trust?: TimeTrust | undefined;
  random: Random;
  log: Logger;
}

/**
 * Runs alerting in one gateway. Each gateway evaluates its own readings; the leader also keeps the state and delivers
 * notifications. A gateway without a quorum does both.
 */
export class Engine {
  readonly mirror: Mirror;
  readonly directory: Directory;
  readonly watcher: Watcher;
  readonly excursions: Excursions;
  readonly heartbeat: Heartbeat;
  readonly reports: Reports;
  readonly targets: Targets;
  gateways: readonly string[];
  readonly #options: EngineOptions;
  readonly #fallback: Fallback;
  readonly #committer: Committer;
  readonly #writer: InboxWriter;
  readonly evaluator: Evaluator;
  readonly #dispatcher: Dispatcher;
  readonly #outage: BrokerOutage;
  readonly #unconfirmed: UnconfirmedNotice;
  readonly #overflow: Overflow;
  readonly #noData: NoData;
  readonly #stopped = new AbortController();
  #stops: (() => void)[] = [];
  #running: Promise<void>[] = [];
  #isLeader = false;
  /** Present while this gateway keeps the state, and aborted when it stops doing so or the mode changes. */
  #tenure: AbortController | undefined;
  #mode: Fallback['mode'] = 'shared';
  #mergeWaitMs: number | undefined;
  #startedMs = 0;
  readonly #users: (() => boolean)[] = [];
  readonly #announced: NewEvent[] = [];
  #unannounced = 0;
  #seenMs = new Map<string, number>();
  #isCaughtUp = false;
  #rulesVersion = 0;
  #saved = { atMs: Number.NEGATIVE_INFINITY, rulesVersion: 0 };
  /** Whether this gateway is producing status reports. A gateway with no peers and no rules produces none. */
  #isReporting = false;
  /** Callbacks that resume the idle loops. */
  readonly #sleepers: (() => void)[] = [];
  /** The end of the warm-up (monotonic time), during which conditions such as `silent` and `node down` are not evaluated. */
  #warmMs = 0;
  #fullRoundMs = Number.NEGATIVE_INFINITY;
  #scanMs = Number.NEGATIVE_INFINITY;
  readonly #stall: Stall;

  constructor(options: EngineOptions) {
    const { site, gateway, agreement, stores, clock, random, log } = options;
    const mirror = new Mirror({ group: agreement.coordinator, clock, log, timeZone: options.timeZone });
    const onChange = (): void => this.#onMirrored();
    const group = new Fallback({ ...options, group: agreement.coordinator, mirror, onChange });
    const committer = new Committer(group, mirror);
    const { entryOf, labels } = options;
    const directory = { entryOf, labelOf: labels.labelOf, locationOf: labels.locationOf };
    const targets = new Targets({ ...options, mirror, directory }, this.signal);
    this.#options = options;
    [this.mirror, this.targets, this.gateways] = [mirror, targets, [gateway]];
    [this.#fallback, this.#committer] = [group, committer];
    const bootId = randomDigits(random, 1, 16);
    this.#writer = new InboxWriter({ group, mirror, gateway, bootId, onQueued: () => this.#wake() });
    this.#stall = new Stall(clock);
    this.#noData = new NoData({ ...options, mirror, directory });
    labels.onMoved((device, from) => {
      this.watcher.moved(device);
      if (!labels.isLoaded || options.names.moveSince(device, clock.wallMs() - RENAME_MS) !== undefined) return;
      for (const [rule, breach] of this.#noData.moved(device, from, clock.wallMs())) this.#writer.add(rule, breach);
    });
    const hasOldPeer = (): boolean => this.gateways.length > 1 && this.reports.fresh().some(isOld);
    const hasPeers = (): boolean => this.gateways.length > 1;
    this.directory = directory;
    const overflow = new Overflow({
      ...options,
      mirror,
      bootId,
      commit: async (events, writes) => {
        if (events.length > 0) return this.commitEvents(events, writes);
        await group.transaction({ compare: [], success: writes, failure: [] }, { signal: this.signal });
      },
      isGone: (name) =>
        name === gateway ||
        (this.isActing && clock.monotonicMs() >= this.#warmMs && !this.peers().some((peer) => peer.gateway === name)),
      onBusy: () => this.#wake(),
      isOver: (rule, device, sinceMs) => this.watcher.isOver(rule, device, sinceMs),
    });
    this.#overflow = overflow;
    this.watcher = new Watcher({ ...options, mirror, writer: this.#writer, directory, hasOldPeer, hasPeers, overflow });
    this.excursions = new Excursions({
      site,
      timeZone: options.timeZone,
      mirror,
      directory,
      announce: (event) => this.announce(event),
      onBusy: () => this.#wake(),
      nowMs: () => clock.wallMs(),
    });
    this.heartbeat = new Heartbeat({
      ...options,
      mirror,
      peers: () => this.peers(),
      alertingFault: () =>
        this.#stall.reason ??
        (undeliveredFindings(mirror, targets, clock.wallMs()).length > 0
          ? 'a notification cannot be delivered'
          : undefined),
    });
    this.reports = new Reports(agreement.transport, clock);
    this.evaluator = new Evaluator({
      site,
      mirror,
      committer,
      directory,
      names: options.names,
      stores: stores.length,
      nowMs: () => clock.wallMs(),
      onUntracked: overflow.note.bind(overflow),
      isMine: (rule, device) => this.#isMine(rule, device),
    });
    this.#unconfirmed = new UnconfirmedNotice({ ...options, mirror });
    this.#outage = new BrokerOutage(options.keys);
    this.#dispatcher = new Dispatcher({ mirror, committer, targets, clock, trust: options.trust, random, log });
  }

  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  /** Whether the KV store is unavailable to this gateway, for lack of a quorum or of disk space. */
  get isAlone(): boolean {
    return this.#fallback.mode !== 'shared';
  }

  /** Whether this gateway acts for the site: it leads, or no reachable gateway does and it sorts first among those on their own. */
  get isActing(): boolean {
    if (!this.isAlone) return this.#isLeader;
    const own = this.#options.gateway;
    const yields = this.#hasHandedOver();
    return !this.peers().some(
      ({ gateway, role, hasHandedOver }) =>
        role === 'leader' || (role === 'alone' && !hasHandedOver && (yields || gateway < own)),
    );
  }

  /** Keeps `isAlone` and `isActing` current while `isNeeded` holds, even without alert rules. It is asked when a key changes. */
  keepRunning(isNeeded: () => boolean): void {
    this.#users.push(isNeeded);
    this.#wake();
  }

  /** Queues an event that no rule's state machine produces. */
  announce(event: NewEvent): void {
    if (this.#announced.length < ANNOUNCED.max) this.#announced.push(event);
    else this.#unannounced++;
    this.#wake();
  }

  start(): void {
    const { agreement, clock, trust } = this.#options;
    const { signal, excursions, heartbeat } = this;
    this.#startedMs = clock.monotonicMs();
    this.#warmMs = this.#startedMs + WARM_UP_MS;
    this.#stops = [
      this.reports.listen(),
      ...(trust === undefined ? [] : [trust.onStep((step) => this.#onStep(step))]),
      agreement.onMembers((names) => {
        if (names.length > 0) this.gateways = names;
        this.#wake();
      }),
      agreement.onLeadership((token) => {
        this.#isLeader = token !== undefined;
        if (!this.isAlone) this.#renewTenure();
      }),
    ];
    const isInUse = (): boolean => this.#isInUse();
    const hasUnsent = (): boolean => this.#writer.unsent > 0;
    const needsProbe = (): boolean => isInUse() || this.heartbeat.isSet || this.#users.some((isNeeded) => isNeeded());
    const canAnnounce = (): boolean => this.#announced.length > 0 && this.mirror.revision > 0;
    const canLead = (): boolean => this.#isReporting && isInUse();
    // Sends status reports to peers even without rules, at half the rate, since a peer needs one as soon as it sees the first rule.
    const needsReport = (): boolean => {
      const isNeeded = needsProbe() || this.gateways.length > 1;
      this.#isReporting &&= isNeeded;
      return isNeeded;
    };
    const hasOverflow = (): boolean => this.#overflow.isBusy;
    const fallback = this.#fallback;
    let rounds = 0;
    this.#running = [
      fallback.start(signal).then(() => this.#every(INTERVAL_MS.probe, needsProbe, () => fallback.check(signal))),
      this.#every(
        INTERVAL_MS.round,
        () => fallback.isUnsaved,
        () => this.#saveIfDue(),
      ),
      // Ticks in its own loop, because the flush loop below blocks until a write times out.
      this.#every(INTERVAL_MS.round, isInUse, async () => this.#tick()),
      this.#every(INTERVAL_MS.round, hasOverflow, () => this.#overflow.check(Math.floor(clock.wallMs()))),
      this.#every(INTERVAL_MS.flush, hasUnsent, () => this.#writer.flush(signal)),
      this.#every(INTERVAL_MS.report, needsReport, async () => {
        if (needsProbe() || rounds++ % 2 === 0) await this.#report();
      }),
      this.#every(
        INTERVAL_MS.report,
        () => this.mirror.rules.size > 0 || this.#stall.reason !== undefined,
        async () => this.#stall.check(this.mirror.rules.size > 0 ? this.reports.fresh() : undefined),
      ),
      this.#every(INTERVAL_MS.round, canLead, () => this.#lead()),
      this.#every(INTERVAL_MS.round, canAnnounce, () => this.#commitAnnounced()),
      this.#every(
        INTERVAL_MS.report,
        () => excursions.isBusy,
        async () => excursions.tick(),
      ),
      this.#every(
        INTERVAL_MS.report,
        () => heartbeat.isSet,
        () => heartbeat.tick(signal),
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
    while (
      !this.signal.aborted &&
      (this.#writer.unsent + this.#announced.length > 0 || this.#overflow.isUnsaved) &&
      clock.monotonicMs() < deadlineMs
    )
      await delay(clock, INTERVAL_MS.flush);
    this.#stopped.abort();
    this.#wake();
    this.#tenure?.abort();
    for (const stop of this.#stops.splice(0)) stop();
    await Promise.all([...this.#running, this.#dispatcher.idle()]);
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
      unsent: this.#writer.unsent + this.#announced.length + this.excursions.unsent,
      discarded: this.#writer.discarded + this.#overflow.count + this.#unannounced + this.excursions.discarded,
      ...(heartbeat && { heartbeat }),
      ...(this.isAlone && { alone: this.cause() }),
    };
  }

  /** What keeps the rules from watching or notifying. One gateway reports for the site. */
  findings(): NonNullable<GatewayStatus['problems']> {
    if (!this.isActing && !this.isAlone) return [];
    const [nowMs, stall] = [this.#options.clock.wallMs(), this.#stall.reason];
    return [
      ...noDataFindings(this.mirror, this.directory, nowMs),
      ...undeliveredFindings(this.mirror, this.targets, nowMs),
      ...this.heartbeat.findings(),
      ...(stall === undefined ? [] : [{ code: 'ALERT_NO_DATA', reason: `Alerts may be missed: ${stall}.` }]),
    ];
  }

  /** Why this gateway is on its own. */
  cause(): string {
    const { gateway } = this.#options;
    const reports = this.reports.fresh();
    const full = reports.filter(({ isDiskFull }) => isDiskFull).map((report) => report.gateway);
    const missing = this.gateways.filter((name) => !reports.some((report) => report.gateway === name));
    if (full.length > 0) return `The disk of ${full.join(', ')} is full, so changes cannot be saved`;
    if (missing.length > 0) return `The gateways have lost their quorum: ${gateway} cannot reach ${missing.join(', ')}`;
    return `${gateway} cannot write to the KV store (${this.#fallback.failure?.reason ?? 'starting'})`;
  }

  /** The reports of the other gateways that are reachable. */
  peers(): Report[] {
    return this.reports.fresh().filter(({ gateway }) => gateway !== this.#options.gateway);
  }

  #hasHandedOver(): boolean {
    return this.reports
      .fresh()
      .some(({ gateway, hasHandedOver }) => gateway === this.#options.gateway && hasHandedOver);
  }

  #isMine({ condition }: Rule, device: string): boolean {
    if (!this.isAlone) return true;
    if (!isAboutDevices(condition) || condition.kind === 'silent') return this.isActing;
    // It gets no readings, so it would notify from outdated state whenever a peer lags.
    if (this.#hasHandedOver()) return false;
    const shard = shardOf(this.#options.site, this.#options.names.ownName(subjectOf(device).device));
    return !this.peers().some(({ currentShards }) => currentShards.includes(shard));
  }

  #renewTenure(): void {
    const isKeeping = this.#mode === 'shared' ? this.#isLeader : this.#mode === 'alone';
    this.#tenure?.abort();
    this.#tenure = isKeeping && !this.signal.aborted ? new AbortController() : undefined;
  }

  async #commitAnnounced(): Promise<void> {
    const events = this.#announced.slice(0, ANNOUNCED.perCommit);
    await this.commitEvents(events);
    this.#announced.splice(0, events.length);
  }

  /** Queues events in one transaction with writes to the alert keys. */
  async commitEvents(events: NewEvent[], writes: Operation[] = []): Promise<void> {
    // A site without rules gets no `alert` measurement.
    const stores = this.mirror.rules.size === 0 ? 0 : undefined;
    const enqueue = (head: Head): Operation[] =>
      events.flatMap((event) => this.evaluator.enqueue(event, head, stores)).concat(writes);
    await this.#committer.commit(enqueue, this.signal);
  }

  /** Saves a changed rule at once, since a node that restarts without a quorum has only the saved rules. */
  async #saveIfDue(): Promise<void> {
    const [atMs, { rulesVersion }] = [this.#options.clock.monotonicMs(), this.mirror];
    if (rulesVersion === this.#saved.rulesVersion && atMs - this.#saved.atMs < INTERVAL_MS.save) return;
    this.#saved = { atMs, rulesVersion };
    await this.#fallback.save();
  }

  #isInUse(): boolean {
    const { revision, rules, states, inbox, queue } = this.mirror;
    const records = rules.size + states.size + inbox.size + queue.size;
    return revision === 0 || records > 0 || this.watcher.isHolding || this.isAlone;
  }

  #onMirrored(): void {
    if (this.#mode !== this.#fallback.mode) {
      this.#mode = this.#fallback.mode;
      this.#renewTenure();
    }
    this.#writer.forgetApplied();
    if (this.mirror.rules.size > 0) void this.#options.labels.load();
    // Updates the rule evaluator's time after a rule change, since it needs the current time before it evaluates its first rule.
    if (this.#rulesVersion !== this.mirror.rulesVersion) this.#tick();
    this.#rulesVersion = this.mirror.rulesVersion;
    this.#wake();
  }

  #tick(): void {
    this.watcher.tick(this.#options.clock.wallMs(), this.#isCaughtUp);
  }

  #wake(): void {
    for (const resume of this.#sleepers.splice(0)) resume();
  }

  /** Runs `work` periodically. While `isNeeded` is false it sleeps without a timer, until `#wake` is called. */
  async #every(intervalMs: number, isNeeded: () => boolean, work: () => Promise<void>): Promise<void> {
    const { clock, log } = this.#options;
    while (!this.signal.aborted) {
      if (!isNeeded()) {
        await new Promise<void>((resolve) => this.#sleepers.push(resolve));
        continue;
      }
      await work().catch((error: unknown) => {
        const isPassing = PASSING.includes(codeOf(error)) || (error as Error).name === 'AbortError';
        log[isPassing ? 'debug' : 'error'](
          { code: codeOf(error), reason: messageOf(error) },
          'alerting failed; retrying',
        );
      });
      await delay(clock, intervalMs, this.signal, 'coarse');
    }
  }

  async #report(): Promise<void> {
    try {
      this.reports.share(await this.#ownReport(), this.gateways);
    } finally {
      this.#isReporting = true;
      this.#wake();
    }
  }

  async #ownReport(): Promise<Report> {
    const own = await this.#options.report();
    this.#isCaughtUp = own.currentShards.length > 0;
    const currentShards = this.mirror.revision > 0 ? own.currentShards : [];
    const role = this.isAlone ? 'alone' : this.#isLeader ? 'leader' : 'follower';
    const automations = automationFaults(this.#options.automationProblems());
    for (const event of this.#unconfirmed.step(automations.unconfirmed, this.isAlone)) this.announce(event);
    return {
      ...this.#stall.report(this.#writer),
      automations,
      ...own,
      currentShards,
      role,
      heartbeat: this.heartbeat.isSet ? this.heartbeat.own : undefined,
      gateway: this.#options.gateway,
      lagging: [...this.watcher.lagging],
    };
  }

  async #lead(): Promise<void> {
    const { clock } = this.#options;
    const signal = this.#tenure?.signal;
    const isSettled = this.reports.isSettled();
    if (signal === undefined || this.mirror.revision === 0 || this.#awaitsMerge()) return;
    const isFull =
      clock.monotonicMs() - this.#fullRoundMs >=
      Math.max(INTERVAL_MS.fullRound, this.#seenMs.size * ROUND_MS_PER_DEVICE);
    if (isFull) this.#fullRoundMs = clock.monotonicMs();
    const isScan = isFull && isSettled && clock.monotonicMs() >= Math.max(this.#warmMs, this.#scanMs);
    const view = isFull ? await this.#siteView(isScan) : undefined;
    const scan =
      isScan && view?.isWarm && this.#hasDeviceRules() ? await this.#noData.scan(view, clock.wallMs()) : undefined;
    if (view !== undefined) view.noData = scan?.levels;
    await this.evaluator.round(view, isSettled && this.reports.isSettled(), signal).catch((error: unknown) => {
      // Still sends notifications if the KV store only rejected the write. After any other error this gateway may no longer lead.
      if (codeOf(error) === 'COORDINATION_REJECTED') this.#dispatcher.poll(signal);
      throw error;
    });
    this.#dispatcher.poll(signal);
    if (isFull) this.#stall.noteRound();
    if (scan === undefined) return;
    this.#scanMs = clock.monotonicMs() + Math.max(SCAN.intervalMs, this.#seenMs.size * SCAN.msPerDevice);
    await this.#committer.commit(scan.writes, signal);
  }

  #hasDeviceRules(): boolean {
    return [...this.mirror.rules.values()].some(({ condition }) => isAboutDevices(condition));
  }

  #awaitsMerge(): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const peers = this.peers();
    const isStarting = nowMs - this.#startedMs < MERGE_WAIT_MS && peers.length < this.gateways.length - 1;
    const isExpected = !this.isAlone && (isStarting || peers.some(({ role }) => role === 'alone'));
    this.#mergeWaitMs = isExpected ? (this.#mergeWaitMs ?? nowMs) : undefined;
    return this.#mergeWaitMs !== undefined && nowMs - this.#mergeWaitMs < MERGE_WAIT_MS;
  }

  #onStep(step: ClockStep): void {
    const { clock, seenLagMs } = this.#options;
    if (step.cause === 'suspend' || Math.abs(step.byMs) < CLOCK_STEP_MS) return;
    this.evaluator.clockStep = step;
    // Pauses conditions such as `silent` until the gateways have shifted their devices' last-seen times by the clock step.
    this.#warmMs = Math.max(this.#warmMs, clock.monotonicMs() + STEP_SPREAD_MS + seenLagMs);
    this.#seenMs.clear();
  }

  async #siteView(isScan: boolean): Promise<SiteView> {
    const { site, devices, seenLagMs, clock, machines } = this.#options;
    const { rules, states } = this.mirror;
    const isNeeded = [...rules.values()].some(
      ({ name, condition }) =>
        condition.kind === 'silent' || (isAboutDevices(condition) && (isScan || states.has(name))),
    );
    const startMs = clock.monotonicMs();
    const names: string[] = [];
    // Keeps each last-seen time from moving back, as a backfill would make it, unless mesh time itself was set back.
    for await (const slice of inSlices(isNeeded && startMs >= this.#warmMs ? devices.lastSeen(site) : [])) {
      const [seenMs, nowMs] = [this.#seenMs, clock.wallMs()];
      for (const [device, atMs] of slice) {
        names.push(device);
        const knownMs = this.#seenMs.get(device);
        // A time in the future is from a wrong clock: the device counts as seen when that is first noticed.
        if (atMs > nowMs + CLOCK_STEP_MS) seenMs.set(device, Math.min(knownMs ?? nowMs, nowMs));
        else seenMs.set(device, knownMs === undefined || knownMs > nowMs ? atMs : Math.max(atMs, knownMs));
      }
    }
    const [isWarm, nowMs] = [startMs >= this.#warmMs, clock.wallMs()];
    if (!isWarm) this.#seenMs.clear();
    else if (isNeeded && names.length !== this.#seenMs.size)
      this.#seenMs = new Map(names.map((name) => [name, this.#seenMs.get(name) ?? nowMs]));
    const reports = this.reports.fresh();
    if (isWarm) this.#outage.note(reports, rules.values(), clock.wallMs());
    const isCovered = (rule: Rule): boolean =>
      rule.condition.kind === 'silent'
        ? this.#outage.covers(rule, nowMs)
        : this.#outage.coversStores(rule, { machines, reports }, [...rules.values()], nowMs);
    const lostForMs = clock.monotonicMs() - (this.#fallback.failure?.sinceMs ?? Number.NEGATIVE_INFINITY);
    const downSinceMs = lostForMs < BACKDATE_MS ? nowMs - lostForMs : undefined;
    const alone = this.isAlone ? { cause: this.cause(), downSinceMs } : undefined;
    return {
      gateways: this.gateways,
      sites: this.#options.sites,
      machines,
      reports,
      seenMs: this.#seenMs,
      seenLagMs: seenLagMs + Math.floor(clock.monotonicMs() - startMs),
      isUntracked: (rule, device) => this.mirror.isFull(rule) && this.#overflow.rulesOf(device).includes(rule.name),
      isWarm,
      isAway: (device) => this.mirror.away.has(device),
      isCovered,
      alone,
      directory: { ...this.directory, isLoaded: this.#options.labels.isLoaded },
    };
  }
}
