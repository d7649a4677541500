import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { randomDigits } from '../../../../core/base/random/index.ts';
import { delay } from '../../../../core/base/time/index.ts';
import type { AlertsStatus, DeviceFacts, GatewayStatus } from '../../../../core/protocol/index.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { Move, Replacement } from '../../../edits/index.ts';
import { Committer, type NewEvent, type Notifications } from '../../notifications/index.ts';
import type { Report } from '../core/index.ts';
import { noDataFindings } from '../delivery/findings.ts';
import { Heartbeat } from '../delivery/heartbeat.ts';
import { alarmsAfterMove } from '../delivery/new-recipients.ts';
import { AlertSource } from '../delivery/source.ts';
import { HOLD_MS_MAX, type Hold, InboxWriter, inboxWrite } from '../evaluation/inbox-writer.ts';
import { Overflow } from '../evaluation/overflow.ts';
import { Watcher } from '../evaluation/watcher.ts';
import { breachesOfMerge, breachesOfMove, type FactChange } from '../no-data/lost-coverage.ts';
import { Excursions } from '../outages/excursions.ts';
import { Stall } from '../outages/stall.ts';
import { backlogOf } from '../past/archive.ts';
import { DeclaredFacts } from '../state/declared-facts.ts';
import type { Directory } from '../state/directory.ts';
import { Mirror } from '../state/mirror.ts';
import { labelledName, RENAME_MS } from '../state/moves.ts';
import { activeAlerts, deliveriesOf } from '../views/views.ts';
import { Announcer } from './announcer.ts';
import type { EngineInputs, Parts } from './engine-inputs.ts';
import { Fallback } from './fallback.ts';
import { INTERVAL_MS, Loops } from './loops.ts';
import { Reporter } from './reporter.ts';
import { Reports } from './reports.ts';
import { Role } from './role.ts';
import { Rounds } from './rounds.ts';

/**
 * The most alert writes (one per rule) in the transaction that changes a device's location, to stay within the KV store's size limit. Any
 * further rules get their alerts when the gateways see the new location.
 */
const MOVE_WRITES_MAX = 100;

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
  readonly reporter: Reporter;
  readonly rounds: Rounds;
  readonly committer: Committer;
  readonly #parts: Parts & Pick<EngineOptions, 'alongside'>;
  readonly #overflow: Overflow;
  readonly #announcer: Announcer;
  readonly #listeners: (() => void)[] = [];

  constructor(options: EngineOptions) {
    const { gateway, agreement, clock, entryOf, labels } = options;
    const [loops, stall, reports] = [new Loops(options), new Stall(clock), new Reports(agreement.transport, clock)];
    const [wake, nowMs] = [() => loops.wake(), () => clock.wallMs()];
    const locationOf = (device: string): string | undefined => labels.locationOf(labelledName(device, options));
    const declared = new DeclaredFacts(options.descriptions, (device, before) => this.#onChanged(device, before));
    loops.onStop(() => declared.stop());
    const factsOf = (device: string): DeviceFacts => ({
      ...declared.of(device),
      location: locationOf(device),
      attributes: labels.attributesOf(device) ?? labels.attributesOf(labelledName(device, options)),
    });
    const mirror = new Mirror({ ...options, group: agreement.coordinator, factsOf });
    const windowOf: Directory['windowOf'] = (device, field, input) =>
      options.latest.windows?.read(device, field, { ...input, device });
    const directory = { entryOf, bridgeOf: options.bridgeOf, labelOf: labels.labelOf, locationOf, factsOf, windowOf };
    const base = { ...options, settleMs: () => options.seenLagMs, mirror, directory, loops, stall, reports };
    const fallback = new Fallback({
      ...base,
      group: agreement.coordinator,
      waiting: () => this.watcher.waiting,
      record: (...event) => this.rounds.evaluator.record(...event),
      onChange: () => this.#onMirrored(),
      onMode: (before) => {
        if (before === 'shared') this.watcher.noteCutOff();
        role.renewTenure();
      },
    });
    const role: Role = new Role({ ...base, fallback });
    const committer = new Committer(fallback, mirror);
    this.committer = committer;
    const notifications = options.openNotifications({
      mirror,
      committer,
      source: new AlertSource({ ...base, isSplit: () => role.isSplit }),
      signal: loops.signal,
      isActing: () => role.isActing,
      peers: () => role.peers(),
      keepRunning: (isNeeded) => this.keepRunning(isNeeded),
      onChange: (listener) => this.#listeners.push(listener),
    });
    const bootId = randomDigits(options.random, 1, 16);
    const writer = new InboxWriter({ group: fallback, mirror, gateway, bootId, onQueued: wake });
    const parts = { ...base, fallback, role, writer, notifications };
    [this.mirror, this.directory, this.reports, this.notifications] = [mirror, directory, reports, notifications];
    const overflow = new Overflow({
      ...parts,
      bootId,
      commit: async (events, writes) => {
        if (events.length > 0) return notifications.notify(events, writes);
        await fallback.transaction({ compare: [], success: writes, failure: [] }, { signal: loops.signal });
      },
      isGone: (name) =>
        name === gateway ||
        (role.isActing && this.rounds.views.isWarm && !role.peers().some((peer) => peer.gateway === name)),
      onBusy: wake,
      isOver: (rule, device, sinceMs) => this.watcher.isOver(rule, device, sinceMs),
    });
    const announcer = new Announcer(parts);
    [this.#parts, this.#overflow, this.#announcer] = [parts, overflow, announcer];
    this.watcher = new Watcher({
      ...parts,
      overflow,
      isAlone: () => role.isAlone,
      onUnsaved: () => fallback.noteUnsaved(),
    });
    loops.onStop(options.descriptions?.onChange((device) => this.watcher.redescribe(device)) ?? (() => {}));
    this.excursions = new Excursions({ ...parts, announce: (event) => announcer.add(event), onBusy: wake, nowMs });
    this.heartbeat = new Heartbeat({
      ...parts,
      peers: () => role.peers(),
      alertingFault: () =>
        stall.reason ?? (notifications.undelivered().length > 0 ? 'a notification cannot be delivered' : undefined),
    });
    this.reporter = new Reporter({ ...parts, announcer, watcher: this.watcher, heartbeat: this.heartbeat });
    this.rounds = new Rounds({
      ...parts,
      committer,
      overflow,
      isReporting: () => this.reporter.isReporting,
      breachesOf: (rule, device) => this.watcher.breachesOf(rule, device),
    });
    labels.onChange((device, before) => {
      const now = { location: labels.locationOf(device), attributes: labels.attributesOf(device) };
      if (!isDeepStrictEqual(before, now)) this.#onChanged(device, before, now);
    });
  }

  get signal(): AbortSignal {
    return this.#parts.loops.signal;
  }

  get gateways(): readonly string[] {
    return this.#parts.role.gateways;
  }

  get isAlone(): boolean {
    return this.#parts.role.isAlone;
  }

  get isActing(): boolean {
    return this.#parts.role.isActing;
  }

  cause(): string {
    return this.#parts.role.cause().text;
  }

  peers(): Report[] {
    return this.#parts.role.peers();
  }

  /** Keeps `isAlone` and `isActing` current while `isNeeded()` is true, even without alert rules. */
  keepRunning(isNeeded: () => boolean): void {
    this.#parts.fallback.keepProbing(isNeeded);
  }

  announce(event: NewEvent): void {
    this.#announcer.add(event);
  }

  /**
   * Raises "no data" alerts for the rules that lose a metric or device when one sensor replaces another. Resolves once the breaches are in
   * the KV store; call it again if it rejects.
   */
  async noteReplaced(move: Move, replacement: Replacement): Promise<void> {
    const { labels, clock, fallback } = this.#parts;
    const hasLabels = this.mirror.rules.size === 0 || labels.isLoaded;
    const isCurrent = this.mirror.revision > 0 && hasLabels && !this.isAlone;
    for (const [rule, breach] of breachesOfMerge(this.#parts, move, replacement, clock.wallMs())) {
      const success = [inboxWrite(rule, `${breach.noData?.cause}-${move.id}`, [breach])];
      await fallback.transaction({ compare: [], success, failure: [] }, { signal: this.signal });
    }
    if (!isCurrent || this.isAlone)
      throw new LatticeError('COORDINATION_UNAVAILABLE', 'The alerts cannot be updated yet.');
  }

  /**
   * The KV writes that raise alerts for the rules that stop covering a device when its labels change. Commit them together with the new
   * labels, so that a crash cannot lose the alerts.
   */
  writesOfMove(change: FactChange): Operation[] {
    const atMs = this.#parts.clock.wallMs();
    return breachesOfMove(this.#parts, change, atMs)
      .slice(0, MOVE_WRITES_MAX)
      .map(([rule, breach]) => inboxWrite(rule, `moved-${change.device}-${atMs}`, [breach]));
  }

  start(): void {
    const { clock, mirror, loops, reports, role, fallback, writer, stall, alongside } = this.#parts;
    const { signal, watcher, excursions, heartbeat } = this;
    loops.onStop(reports.listen());
    fallback.keepProbing(() => heartbeat.isSet);
    for (const part of [role, fallback]) part.start();
    const [isInUse, hasUnsent] = [() => fallback.isInUse, () => writer.unsent > 0];
    const [hasOverflow, hasHeartbeat] = [() => this.#overflow.isBusy, () => heartbeat.isSet];
    const hasChecks = (): boolean => mirror.rules.size > 0 || stall.reason !== undefined || excursions.isBusy;
    loops.every(INTERVAL_MS.round, isInUse, async () => watcher.tick(clock.wallMs()));
    loops.every(INTERVAL_MS.round, hasOverflow, () => this.#overflow.check(Math.floor(clock.wallMs())));
    loops.every(INTERVAL_MS.flush, hasUnsent, () => writer.flush(signal));
    loops.every(INTERVAL_MS.report, hasHeartbeat, () => heartbeat.tick(signal));
    loops.every(INTERVAL_MS.report, hasChecks, async () => {
      stall.check(mirror.rules.size > 0 ? reports.fresh() : undefined);
      if (excursions.isBusy) excursions.tick();
    });
    for (const part of [this.reporter, this.rounds, this.#announcer]) part.start();
    if (alongside !== undefined) loops.add(alongside(this));
  }

  /** The buffer position of the first event whose notification a crash would still lose. */
  heldPosition(): number {
    const { clock, writer } = this.#parts;
    const isRecent = ({ sinceMs }: Hold): boolean => Math.abs(clock.wallMs() - sinceMs) < HOLD_MS_MAX;
    const firsts = [this.watcher.earlyHolds(), writer.holds.values()].map((holds) => holds.find(isRecent));
    return Math.min(...firsts.map((hold) => hold?.position ?? Number.POSITIVE_INFINITY));
  }

  /** Idempotent. Call it after ingestion stops and before consensus does. */
  async stop(): Promise<void> {
    const { clock, loops, fallback, writer } = this.#parts;
    const deadlineMs = clock.monotonicMs() + 1_000;
    this.excursions.tick({ isLast: true });
    this.watcher.waiting.stop();
    const hasUnsent = (): boolean => writer.unsent + this.#announcer.unsent > 0 || this.#overflow.isUnsaved;
    while (!this.signal.aborted && hasUnsent() && clock.monotonicMs() < deadlineMs)
      await delay(clock, INTERVAL_MS.flush);
    await Promise.all([loops.stop(), this.notifications.dispatcher.idle()]);
    await fallback.save();
  }

  /** Undefined while the site has never had a rule, and has no heartbeat. */
  status(): AlertsStatus | undefined {
    const { mirror, clock, archive, writer } = this.#parts;
    const heartbeat = this.heartbeat.view();
    if (mirror.rules.size + mirror.head.delivered + mirror.head.retried === 0 && heartbeat === undefined)
      return undefined;
    const active = activeAlerts(mirror, clock.wallMs());
    const firing = active.filter(({ state }) => state === 'firing').length;
    return {
      rules: mirror.rules.size,
      pending: active.length - firing,
      firing,
      deliveries: deliveriesOf(mirror),
      archive: archive && backlogOf(mirror),
      unsent: writer.unsent + this.#announcer.unsent + this.excursions.unsent,
      discarded:
        writer.discarded +
        this.watcher.waiting.discarded +
        this.#overflow.count +
        this.#announcer.discarded +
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
    const [nowMs, stall] = [this.#parts.clock.wallMs(), this.#parts.stall.reason];
    return [
      ...noDataFindings(this.mirror, this.directory, nowMs),
      ...this.notifications.undelivered(),
      ...this.heartbeat.findings(),
      ...(stall === undefined ? [] : [findingOf('ALERT_NO_DATA', { aspect: 'evaluation' }, { cause: stall })]),
    ];
  }

  /** `before` and `after` have the facts that may have changed. */
  #onChanged(device: string, before: DeviceFacts, after: DeviceFacts = {}): void {
    const { labels, names, clock, writer } = this.#parts;
    const nowMs = clock.wallMs();
    this.watcher.changed(device);
    // A change soon after a rename is part of it.
    if (!labels.isLoaded || names.moveSince(device, nowMs - RENAME_MS) !== undefined) return;
    const isRenamed = before.location === undefined && names.moveOnto(device, nowMs - RENAME_MS) !== undefined;
    const isMoved = before.location !== after.location && this.isActing && !isRenamed;
    for (const event of isMoved ? alarmsAfterMove(this.#parts, device, before.location, nowMs) : [])
      this.announce(event);
    // A device that gets its first description, or its labels under a new name, has left nothing.
    if (!Object.values(before).some(Boolean) && (isRenamed || !('location' in before))) return;
    for (const [rule, breach] of breachesOfMove(this.#parts, { device, before, after }, nowMs))
      writer.add(rule, breach);
  }

  #onMirrored(): void {
    const { writer, labels, clock, loops } = this.#parts;
    writer.forgetApplied();
    if (this.mirror.rules.size > 0) void labels.load();
    // Updates the watcher's time after a rule change, since it needs the current time before it evaluates its first rule.
    if (this.watcher.hasNewRules) this.watcher.tick(clock.wallMs());
    for (const listener of this.#listeners) listener();
    loops.wake();
  }
}
