import { z } from 'zod';
import type { Sees } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { randomDigits } from '../../../core/base/random/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import { minus } from '../../../core/base/time/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import type { TimeRange } from '../../../core/history/index.ts';
import {
  type AckResult,
  ALERTS,
  type AlertPreviewRequest,
  type MetricAlerts,
} from '../../../core/operations/alerts.ts';
import type { AlertAckRequest, AlertUnsilence } from '../../../core/protocol/alerts/alert-rules.ts';
import {
  contactsOf,
  hasNoRecipient,
  isIn,
  isTargeted,
  SILENCE_FOR_MS,
  silenceTarget,
  silentForMs,
} from '../../../core/protocol/alerts/alert-selection.ts';
import type { HeartbeatRequest, HeartbeatView } from '../../../core/protocol/alerts/heartbeat.ts';
import type { ActiveAlert } from '../../../core/protocol/index.ts';
import {
  type AlertEvent,
  type AlertNotification,
  type AlertRule,
  type AlertSilenceRequest,
  type AlertsView,
  type AlertTestResult,
  isProbe,
  isSameText,
  matchesPattern,
} from '../../../core/protocol/index.ts';
import { isKnownLimit } from '../../../core/protocol/liveness/words.ts';
import type { UnitSystem } from '../../../core/protocol/units/index.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { Coordinator, Operation } from '../../cluster/coordination/index.ts';
import { Collections } from '../../collections/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import type { Edit } from '../../edits/index.ts';
import { SETTING_KEYS } from '../../settings/index.ts';
import { type Caller, type EventRecord, HEAD_KEY, type Notifications, put, targetsOf } from '../notifications/index.ts';
import { ALERT_RULES, AWAY, HEARTBEAT } from './collection.ts';
import {
  type Alert,
  acknowledge,
  conditionFor,
  hasWildcard,
  isAboutDevices,
  isSelected,
  keyOf,
  NO_DEVICE,
  type Rule,
  type RuleRecord,
  readsAttributes,
  ruleOf,
  selectorText,
  subjectOf,
  withFacts,
  withParts,
} from './core/index.ts';
import { Engine, type EngineOptions } from './engine/engine.ts';
import { silenceNotice, tallyOf } from './evaluation/silence-notice.ts';
import type { FactChange } from './no-data/lost-coverage.ts';
import type { Version } from './past/replay.ts';
import { RuleLog } from './past/rule-log.ts';
import { type Draft, existing, plain, RuleBook, type RuleChange, type RuleRequest } from './setup/rule-book.ts';
import { ALIKE_MAX, checkRule, type RuleCheck, type WarningSources } from './setup/warnings.ts';
import { type Archived, completeSinceMs, eventsOf, isRecorded, versionAt } from './state/device-log.ts';
import type { AlertState } from './state/mirror.ts';
import { movedEvents, presentName } from './state/moves.ts';
import { stateWrites } from './state/records.ts';
import { type PreviewOptions, preview } from './trial/preview.ts';
import { currentOf } from './views/current.ts';
import { metricAlerts } from './views/metric-alerts.ts';
import { byUrgency, countAlerts } from './views/paging.ts';
import { deviceLabel, type Naming, plainWords } from './views/plain-words.ts';
import { Scoped } from './views/scoped.ts';
import { activeAlerts, activeText, deliveriesOf, type HistoryQuery, historyOf, ruleView } from './views/views.ts';

/** Only this many active alerts in a response get a `text` and a `currentValue`, to limit the cost: every open console page polls them. */
const WORDED_MAX = 200;

type ViewQuery = Output<typeof ALERTS.view, 'query'>;
/** `isSilence`: its rule reports that the device is silent. */
export type Firing = ActiveAlert & { isSilence: boolean };

/** How long the rules' warnings are cached, per device beyond ALIKE_MAX. Computing them reads every device, and the console polls them. */
const CACHED_MS_PER_DEVICE = 3;
const ALONE = 'This gateway notifies on its own, and shows only the alerts that it knows.';
const UNCONFIRMED = ' The rule is unconfirmed: it may have been changed or removed on another node.';

const HEAD = { name: 'alert sequence', prefix: HEAD_KEY, schema: z.unknown(), auditsUnchanged: true };

type Sources = WarningSources & { count: number };

export interface AlertServiceOptions extends EngineOptions {
  author: AuditAuthor;
}

/** The alert operations of the API. In each method, `by` is the user to record in the audit log, and `sees` that user's scope. */
export class AlertService {
  readonly engine: Engine;
  readonly contacts: Notifications['contacts'];
  readonly setup: Notifications['setup'];
  /** A change made through these collections resolves only once this gateway's mirror of the KV store has it. */
  readonly collections: Collections;
  readonly #options: AlertServiceOptions;
  readonly #ruleLog = new RuleLog();
  readonly #book: RuleBook;
  #checked: { version: number; untilMs: number; warnings: Promise<Map<string, RuleCheck>> } | undefined;

  constructor(options: AlertServiceOptions) {
    this.#options = options;
    this.engine = new Engine(options);
    const { mirror } = this.engine;
    const group = options.agreement.coordinator;
    const deps = { ...options, group, onCommit: (revision: number) => mirror.reach(revision) };
    this.collections = new Collections([AWAY, ALERT_RULES], deps);
    this.#book = new RuleBook({
      ...options,
      rules: this.collections.of(ALERT_RULES),
      mirror,
      newId: () => this.#newId(),
      onReplace: (...change) => this.#handOver(...change),
    });
    ({ contacts: this.contacts, setup: this.setup } = this.engine.notifications);
  }

  /** The rules, their alerts and the history, as far as this gateway knows them. */
  get state(): AlertState {
    return this.engine.mirror;
  }

  get naming(): Naming {
    return this.engine.directory;
  }

  get gateways(): readonly string[] {
    return this.engine.gateways;
  }

  /** The KV writes to commit with a device's new location; see `Engine.writesOfMove`. */
  writesOfMove(change: FactChange): Operation[] {
    return this.engine.writesOfMove(change);
  }

  /** Throws COORDINATION_UNAVAILABLE just after a start without a quorum, as do `rules` and `history`. */
  async view(
    sees?: Sees,
    units?: UnitSystem,
    caller?: Caller,
    { limit, warnings }: ViewQuery = {},
  ): Promise<AlertsView> {
    const { mirror, directory } = this.engine;
    const [rules, scoped] = [await this.rules(sees, warnings), this.#scoped(sees)];
    const all = this.#active(scoped);
    const active = this.#worded(limit === undefined ? all : all.sort(byUrgency).slice(0, limit), units);
    const deliveries = { ...deliveriesOf(mirror), ...(scoped && { lastError: undefined }) };
    const away = [...mirror.away.keys()].filter((device) => sees?.(device) !== false && directory.entryOf(device));
    const isShown = (rule: string): boolean => rules.some(({ name }) => name === rule);
    const contacts = this.contacts
      .list(caller)
      .flatMap((each) => (!scoped ? each : each.isMine ? { ...each, rules: each.rules.filter(isShown) } : []));
    const hasContacts = !scoped || contacts.length > 0 || (caller?.role === 'staff' && this.setup.allowsStaff);
    return {
      rules,
      active,
      ...(limit !== undefined && { counts: countAlerts(all) }),
      deliveries,
      ...(away.length > 0 && { away }),
      ...(hasContacts && { contacts }),
    };
  }

  async active({ rule, devices, units, limit, offset }: Output<typeof ALERTS.active, 'query'>, sees?: Sees) {
    await this.#loaded();
    const names = devices === undefined ? undefined : new Set(devices.split(','));
    const all = this.#active(this.#scoped(sees)).filter(
      (alert) => alert.rule === (rule ?? alert.rule) && names?.has(alert.device) !== false,
    );
    return { total: all.length, active: this.#worded(all.sort(byUrgency).slice(offset, offset + limit), units) };
  }

  /** Whether the rules are known, so that a read need not wait for them. */
  get isLoaded(): boolean {
    return this.engine.mirror.revision > 0;
  }

  /** The firing alerts about devices that the user may see, most urgent first. */
  async firing(sees?: Sees): Promise<Firing[]> {
    await this.#loaded();
    const { rules } = this.engine.mirror;
    return this.#active(this.#scoped(sees))
      .filter((alert) => alert.state === 'firing' && keyOf(alert) !== NO_DEVICE)
      .filter(({ rule }) => isAboutDevices(rules.get(rule)!.condition))
      .map((alert) => ({ ...alert, isSilence: rules.get(alert.rule)?.condition.kind === 'silent' }))
      .sort((a, b) => +a.isSilence - +b.isSilence || byUrgency(a, b));
  }

  #active(scoped: Scoped | undefined): ActiveAlert[] {
    const all = activeAlerts(this.engine.mirror, this.#options.clock.wallMs());
    return all.filter((alert) => scoped?.shows(alert) !== false);
  }

  #worded(active: ActiveAlert[], units: UnitSystem | undefined): ActiveAlert[] {
    const [{ mirror, directory }, nowMs] = [this.engine, this.#options.clock.wallMs()];
    return active.map((alert, at) => ({
      ...alert,
      label: alert.isSite ? undefined : directory.labelOf(alert.device)?.label,
      currentValue:
        at < WORDED_MAX
          ? currentOf(mirror.rules.get(alert.rule)!, keyOf(alert), mirror, directory)?.currentValue
          : undefined,
      ...(units && at < WORDED_MAX && { text: activeText(alert, mirror, directory, units, nowMs) }),
    }));
  }

  async rules(sees?: Sees, hasWarnings = true): Promise<AlertRule[]> {
    await this.#loaded();
    const rules = [...this.engine.mirror.rules.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    const scoped = this.#scoped(sees);
    if (scoped) return rules.flatMap((rule) => scoped.rule(this.#viewOf(rule)));
    const warnings = rules.length === 0 || !hasWarnings ? undefined : await this.#warnings(rules);
    return rules.map((rule) => this.#viewOf(rule, warnings?.get(rule.name)));
  }

  async history(query: HistoryQuery, sees?: Sees): Promise<AlertEvent[]> {
    const { mirror, directory } = this.engine;
    return historyOf(await this.#events(this.#scoped(sees)), query, (sent) => ({
      ruleLabel: mirror.rules.get(sent.rule)?.label,
      text: query.units && plainWords(sent, directory, query.units).text,
    }));
  }

  async ofMetric(query: { device: string; metric: string }, sees?: Sees): Promise<MetricAlerts> {
    if (sees?.(query.device, query.metric) === false) return { thresholds: [], firings: [] };
    const scoped = this.#scoped(sees);
    const all = metricAlerts(this.engine, query, await this.#events(scoped), this.#options.clock.wallMs());
    const isShown = ({ rule }: { rule: string }): boolean => scoped?.devicesOf(rule).includes(query.device) !== false;
    return { thresholds: all.thresholds.filter(isShown), firings: all.firings.filter(isShown) };
  }

  /** Returns the history of the rules, the silences and the devices' locations. Needs a quorum. */
  async past(edits: readonly Edit[], group: Pick<Coordinator, 'range'> = this.#options.agreement.coordinator) {
    await this.#loaded();
    return this.#ruleLog.past(group, [...this.engine.mirror.rules.values()], edits, this.#options.clock.wallMs());
  }

  /** Returns the rules' history and a device's alert events, limited to what the user may see. Events may be missing in the `gaps`. */
  async ofDevice(query: TimeRange & { device: string }, edits: readonly Edit[], sees?: Sees) {
    const [past, scoped, { mirror }] = [await this.past(edits), this.#scoped(sees), this.engine];
    const { archive, names, clock } = this.#options;
    const pick = (events: Archived[]): Archived[] => eventsOf(events, names, query);
    const [recent, sinceMs] = [pick([...mirror.events.values()].filter(isRecorded)), completeSinceMs(mirror)];
    const older = sinceMs > 0 ? await archive?.read(query, Math.floor(clock.wallMs()), pick) : undefined;
    const isSeen = (rule?: Version): boolean =>
      !scoped ||
      (!!rule && scoped.reads(rule.condition, query.device, (name) => presentName(names, name, rule.fromMs)));
    const events = recent.concat(older?.events ?? []).filter(({ notification: sent, copiedMs }) => {
      if (!sees) return true;
      const versions = [sent.sinceMs, sent.atMs].map((ms) => versionAt(past.rules, sent.rule, ms));
      // An event that was rebuilt from a TSDB point (`copiedMs`) names no metric. It is hidden, as the user may not be allowed to see it.
      return !copiedMs && sent.devices.length > 0 && sees(query.device, sent.metric) && versions.every(isSeen);
    });
    return { ...past, rules: past.rules.filter(isSeen), events, gaps: minus([[0, sinceMs]], older?.complete ?? []) };
  }

  async add(request: RuleRequest, by: string, revision?: string): Promise<AlertRule> {
    await this.contacts.check(...contactsOf(request));
    return this.#started(await this.#book.add(this.completed(request), by, revision));
  }

  /** Adds what follows from the site's devices to a request. */
  completed(request: RuleRequest): RuleRequest {
    const forMs =
      request.forMs ?? this.#silentForMs(request.when, [request.device ?? [], request.devices ?? []].flat());
    return { ...request, forMs };
  }

  async preview(request: AlertPreviewRequest, store: Pick<PreviewOptions, 'source' | 'isCancelled'>) {
    const { site, clock, labels, log } = this.#options;
    await labels.load();
    const devices = Array.from(this.#options.devices.lastSeen(site), ([name]) => name).filter((name) => !isProbe(name));
    const [{ directory }, toMs] = [this.engine, Math.floor(clock.wallMs())];
    return preview(request, { ...store, devices, directory, toMs, log, timeZone: this.#options.timeZone() ?? 'UTC' });
  }

  async edit(name: string, change: RuleChange, by: string, revision?: string): Promise<AlertRule> {
    await this.contacts.check(...contactsOf(change));
    const filled = { ...change };
    const known = this.engine.mirror.rules.get(name);
    if (change.forMs === null && known)
      filled.forMs = this.#silentForMs(change.when ?? known.when, change.devices ?? known.selector.devices) ?? null;
    return this.#started(await this.#book.edit(name, filled, by, revision));
  }

  /** Throws DEVICE_UNKNOWN. */
  async setAway(device: string, isAway: boolean, by: string): Promise<{ device: string; isAway: boolean }> {
    if (isAway && !this.#hasReported(this.#options.entryOf(device)))
      throw new LatticeError('DEVICE_UNKNOWN', `No device named ${device} has reported.`);
    const record = { sinceMs: Math.floor(this.#options.clock.wallMs()) };
    const act = { act: ALERTS.away.audit, details: { device, isAway, by } };
    await this.collections.of(AWAY).change(device, act, () => (isAway ? record : undefined));
    return { device, isAway };
  }

  remove(name: string, by: string, revision?: string): Promise<void> {
    return this.#book.remove(name, by, revision);
  }

  /**
   * Silences a rule. If a staff user's silence recurs, or brings the rule's recent staff silences to a total of a day, the same transaction
   * queues a notification about the silence (see `silenceNotice`).
   */
  async silence(
    name: string,
    given: AlertSilenceRequest,
    by: string,
    sees?: Sees,
    isStaff = false,
  ): Promise<AlertRule> {
    const request = { ...given, forMs: given.forMs ?? (given.between === undefined ? SILENCE_FOR_MS : undefined) };
    const [own, { location }, { labels }] = [await this.#ownDevices(name, request, sees), request, this.#options];
    if (location !== undefined && labels.isLoaded && !labels.locations().some(([, each]) => isIn(location, each)))
      throw new LatticeError('ALERT_RULE_INVALID', `No device is in the location ${location}.`);
    const target = silenceTarget(request.device, location, request.where);
    const devices = this.#scoped(sees)?.owns(name, target) ? undefined : own;
    if (target.where && !devices) {
      await labels.load();
      const names = Array.from(this.#options.devices.lastSeen(this.#options.site), ([each]) => each).concat([
        ...labels.devices(),
      ]);
      if (labels.isLoaded && !names.some((each) => isTargeted(target, each, this.engine.directory.factsOf(each))))
        throw new LatticeError('ALERT_RULE_INVALID', `No device matches ${target.where.join(', ')}.`);
    }
    const [{ site, clock }, { mirror, notifications, directory }] = [this.#options, this.engine];
    const device = (devices ?? [request.device ?? '*']).map((each) => deviceLabel(each, directory)).join(', ');
    const record = await this.#book.silence(name, request, by, devices, async (rule, { writes, entryOf }) => {
      if (!isStaff) return rule;
      const atMs = Math.floor(clock.wallMs());
      const saved = tryParseJson((await entryOf(SETTING_KEYS.value('notify')))?.value ?? '', z.string());
      const notice = silenceNotice(
        rule,
        { ...request, device },
        { site, by, contact: this.contacts.siteContactOf(saved), atMs },
      );
      if (!notice) return { ...rule, staffSilences: tallyOf(rule, request.forMs ?? 0, atMs) };
      const head = { ...mirror.head, ...JSON.parse((await entryOf(HEAD_KEY))?.value ?? '{}') };
      writes.push(...notifications.outbox.enqueue(notice, head), put(HEAD_KEY, head));
      return { ...rule, staffSilences: undefined };
    });
    return this.#shown(record, sees);
  }

  async unsilence(name: string, by: string, which: AlertUnsilence = {}, sees?: Sees): Promise<AlertRule> {
    const [devices, scoped] = [await this.#ownDevices(name, which, sees), this.#scoped(sees)];
    const { silences = [], recurringSilences = [] } = this.engine.mirror.rules.get(name) ?? {};
    const locations = ((which.device ?? which.where) === undefined ? [...silences, ...recurringSilences] : [])
      .filter((each) => isIn(which.location, each.location) && scoped?.owns(name, each))
      .flatMap(({ location }) => location ?? []);
    return this.#shown(await this.#book.unsilence(name, which, by, devices, devices && locations), sees);
  }

  /** Throws ALERT_RULE_UNKNOWN, ALERT_NOT_FIRING, and without a quorum the KV store's error. */
  async acknowledge(name: string, request: AlertAckRequest, by: string, sees?: Sees): Promise<AckResult> {
    const { mirror, rounds } = this.engine;
    const { device: pattern = '*', metric, firedAtMs, comment } = request;
    await this.#ownDevices(name, request, sees);
    const [scoped, patterns] = [this.#scoped(sees), withParts(pattern, this.#options.machines)];
    const isChosen = (key: string, alert: Alert): boolean => {
      const subject = { rule: name, ...subjectOf(key) };
      if (metric !== undefined && !isSameText(metric, subject.metric)) return false;
      if (firedAtMs !== undefined && firedAtMs !== Math.floor(alert.firedAtMs ?? 0)) return false;
      return patterns.some((each) => matchesPattern(each, subject.device)) && scoped?.shows(subject) !== false;
    };
    const ack = { atMs: Math.floor(this.#options.clock.wallMs()), by, ...(comment && { comment }) };
    let result: AckResult = { when: '', devices: [] };
    // HEAD is the KV record on which each of the leader's writes does a compare-and-swap. Doing the same here keeps an acknowledgement and
    // a concurrent escalation from overwriting each other.
    const act = { act: ALERTS.ack.audit, details: plain({ name, ...request, by }) };
    await this.collections.of(HEAD).change('', act, async (_, { writes, modRevision: revision }) => {
      await mirror.reach(revision);
      if (this.engine.isAlone || mirror.revision < revision)
        throw new LatticeError('COORDINATION_UNAVAILABLE', 'The acknowledgement cannot be saved yet.');
      const [rule, head] = [existing(name, mirror.rules.get(name)), { ...mirror.head }];
      const { forMs = rule.ackForMs } = request;
      const expiring = { ...ack, ...(forMs && { untilMs: ack.atMs + forMs }) };
      const { alerts, transitions } = acknowledge(mirror.alertsOf(rule), isChosen, expiring);
      if (transitions.length === 0)
        throw new LatticeError('ALERT_NOT_FIRING', `${name} has no ${pattern === '*' ? '' : 'such '}firing alert.`);
      const devices = transitions.flatMap(({ members }) => members.map(([key]) => subjectOf(key).device));
      result = { when: rule.when, devices: [...new Set(devices)] };
      writes.push(...stateWrites(rule, mirror.alertsOf(rule), alerts));
      writes.push(...transitions.flatMap((transition) => rounds.evaluator.record(rule, transition, head)));
      return head;
    });
    return result;
  }

  /** Sends a test notification from this gateway to each of the rule's destinations, without retries. */
  async test(name: string, by: string): Promise<AlertTestResult> {
    const { site, clock } = this.#options;
    const rule = await this.#book.noteTest(name, by);
    const atMs = Math.floor(clock.wallMs());
    const about: Omit<AlertNotification, 'summary'> = {
      id: `test-${this.#newId()}`,
      site,
      rule: name,
      when: rule.when,
      state: 'test',
      atMs,
      sinceMs: atMs,
      device: 'site',
      devices: [],
      count: 0,
    };
    const notification = withFacts(about, { kind: 'test', label: rule.label ?? name });
    return this.engine.notifications.test(notification, targetsOf(rule));
  }

  async heartbeat(): Promise<{ heartbeat: HeartbeatView | undefined }> {
    await this.#loaded();
    return { heartbeat: this.engine.heartbeat.view() };
  }

  async setHeartbeat(request: HeartbeatRequest, by: string, revision?: string): ReturnType<AlertService['heartbeat']> {
    const setting = this.engine.heartbeat.settingOf(request);
    const { secret: _secret, ...shown } = setting;
    const act = { act: ALERTS.setHeartbeat.audit, details: { ...shown, by } };
    await this.collections.of(HEARTBEAT).change({ id: '', revision }, act, () => setting);
    return this.heartbeat();
  }

  /** Throws ALERT_RULE_UNKNOWN if there is no heartbeat, as does `testHeartbeat`. */
  async removeHeartbeat(by: string, revision?: string): Promise<void> {
    const details = { host: await this.#heartbeatHost(), by };
    const act = { act: ALERTS.removeHeartbeat.audit, details };
    await this.collections.of(HEARTBEAT).change({ id: '', revision }, act, () => undefined);
  }

  async testHeartbeat(by: string): Promise<AlertTestResult> {
    const destination = await this.#heartbeatHost();
    const act = { act: ALERTS.testHeartbeat.audit, details: { host: destination, by } };
    await this.collections.of(HEARTBEAT).change('', act, (known) => known);
    const reason = await this.engine.heartbeat.call(this.engine.signal).then(() => undefined, messageOf);
    return { results: [{ destination, ok: reason === undefined, reason }] };
  }

  /** Sends the site's new contact the open alarms of the rules that are left to it. */
  async introduce(contact: string): Promise<void> {
    const { mirror, rounds, committer, signal } = this.engine;
    for (const name of [...mirror.states.keys()])
      await committer.commit((head) => rounds.evaluator.introduce(name, contact, head), signal);
  }

  /** Writes the head even if no alert is firing, so that the leader cannot still commit an alarm to the rule's former recipients. */
  async #handOver(name: string, next: RuleRecord | undefined, { writes, entryOf, modRevision }: Draft): Promise<void> {
    const [{ mirror, rounds }, entry] = [this.engine, await entryOf(HEAD_KEY)];
    await mirror.reach(Math.max(modRevision, entry?.modRevision ?? 0));
    const [rule, head] = [mirror.rules.get(name), { ...mirror.head, ...JSON.parse(entry?.value ?? '{}') }];
    if (rule !== undefined) writes.push(...rounds.evaluator.handOver(rule, next, head), put(HEAD_KEY, head));
  }

  #scoped(sees: Sees | undefined): Scoped | undefined {
    return (
      sees && new Scoped(sees, this.#options.devices.lastSeen(this.#options.site), this.engine, this.#options.sites)
    );
  }

  /** The devices of a rule that a scoped user means by a pattern and a location. Hidden rules and devices are treated like absent ones. */
  async #ownDevices(
    name: string,
    { device, location, where }: AlertUnsilence,
    sees?: Sees,
  ): Promise<string[] | undefined> {
    if (sees === undefined) return undefined;
    await this.#loaded();
    const target = silenceTarget(device, location, where);
    const devices = this.#scoped(sees)
      ?.devicesOf(name)
      .filter((each) => isTargeted(target, each, this.engine.directory.factsOf(each)));
    if (devices?.length) return devices;
    throw new LatticeError('ALERT_RULE_UNKNOWN', 'No rule of this name watches such a device of yours.');
  }

  async #shown(record: RuleRecord, sees: Sees | undefined): Promise<AlertRule> {
    const view = this.#checkedView(record, await this.#sources());
    return sees === undefined ? view : existing(view.name, this.#scoped(sees)?.rule(view)[0]);
  }

  async #events(scoped: Scoped | undefined): Promise<EventRecord[]> {
    await this.#loaded();
    return movedEvents(this.engine.mirror, this.#options.names, this.engine.directory).flatMap(
      (event) => scoped?.event(event) ?? event,
    );
  }

  async #heartbeatHost(): Promise<string> {
    const { heartbeat } = await this.heartbeat();
    if (heartbeat === undefined) throw new LatticeError('ALERT_RULE_UNKNOWN', 'No heartbeat URL is set.');
    return heartbeat.host;
  }

  /** Evaluates a new or edited rule on the devices' latest values, and returns the rule with its warnings for the API response. */
  async #started(record: RuleRecord): Promise<AlertRule> {
    const { engine } = this;
    await Promise.all([engine.reporter.refresh(), this.#options.labels.load()]);
    const rule = engine.mirror.rules.get(record.name);
    return this.#checkedView(record, await this.#sources(rule));
  }

  /** The default duration of a `silent` rule on these devices. Undefined for another condition. */
  #silentForMs(when: string, devices: readonly string[]): number | undefined {
    const { entryOf, limitsOf } = this.#options;
    const limits = devices.flatMap((name) => entryOf(name) ?? []).map((entry) => limitsOf(entry).whole);
    return /^\s*silent\s*$/i.test(when)
      ? silentForMs(limits.filter(isKnownLimit).map(({ limitMs }) => limitMs))
      : undefined;
  }

  async #loaded(): Promise<void> {
    const { mirror } = this.engine;
    await mirror.reach(1);
    if (mirror.revision === 0)
      throw new LatticeError('COORDINATION_UNAVAILABLE', 'The alert rules cannot be read yet.');
  }

  #warnings(rules: Rule[]): Promise<Map<string, RuleCheck>> {
    const [{ clock }, version] = [this.#options, this.engine.mirror.rulesVersion];
    if (this.#checked?.version === version && clock.monotonicMs() < this.#checked.untilMs)
      return this.#checked.warnings;
    const check = (sources: Sources): Map<string, RuleCheck> => {
      checked.untilMs = clock.monotonicMs() + Math.max(0, sources.count - ALIKE_MAX) * CACHED_MS_PER_DEVICE;
      return new Map(rules.map((rule) => [rule.name, checkRule(rule, sources)]));
    };
    const checked = { version, untilMs: Number.POSITIVE_INFINITY, warnings: this.#sources().then(check) };
    this.#checked = checked;
    return checked.warnings;
  }

  #checkedView(record: RuleRecord, sources: WarningSources): AlertRule {
    return this.#viewOf(record, checkRule(ruleOf(record), sources));
  }

  #viewOf(record: RuleRecord, { warnings: found, isUnmatched }: RuleCheck = { warnings: [] }): AlertRule {
    const rule = { ...ruleOf(record), timeZone: this.#options.timeZone };
    const isUnconfirmed = this.engine.isAlone && this.engine.gateways.length > 1;
    const warnings = [
      ...(this.engine.isAlone ? [`${this.engine.cause()}. ${ALONE}${isUnconfirmed ? UNCONFIRMED : ''}`] : []),
      ...found,
    ];
    const view = ruleView(rule, warnings, this.#options.clock.wallMs());
    const siteContact = hasNoRecipient(rule) ? this.contacts.siteContact : undefined;
    return { ...view, siteContact, ...(isUnmatched && { isUnmatched }), ...(isUnconfirmed && { isUnconfirmed }) };
  }

  #hasReported(entry: DeviceEntry | undefined): entry is DeviceEntry {
    return entry?.site === this.#options.site && entry.lastSeenMs !== undefined && !isProbe(entry.device);
  }

  /** Collects the data for the rules' warnings. The same pass evaluates `started`, a new or edited rule, on each device's latest values. */
  async #sources(started?: Rule): Promise<Sources> {
    const { detector, devices, entryOf } = this.#options;
    const { directory, mirror, watcher } = this.engine;
    const patterns = [...mirror.rules.values()].filter(
      ({ selector, condition }) =>
        (hasWildcard(selector) && selectorText(selector) !== '*') || readsAttributes(condition),
    );
    const [kept, alike] = [new Map<string, DeviceEntry>(), new Map<string, number>()];
    let count = 0;
    for await (const slice of inSlices(devices.entries())) {
      for (const entry of slice.filter((each) => this.#hasReported(each))) {
        const { device, metrics, units, batteries } = entry;
        const covered = patterns.map(
          ({ selector, condition }) =>
            isSelected(selector, device, directory) && (conditionFor(condition, device, directory) ? 1 : 2),
        );
        const kind = JSON.stringify([
          covered,
          Object.keys(metrics).map((name) => name + typeof metrics[name]),
          units,
          batteries,
        ]);
        const before = alike.get(kind) ?? 0;
        alike.set(kind, before + 1);
        if (before < ALIKE_MAX) kept.set(device, entry);
        if (started !== undefined) watcher.seed(started, entry);
        count++;
      }
    }
    const get = (device: string): DeviceEntry | undefined =>
      kept.get(device) ?? [entryOf(device)].find((each) => this.#hasReported(each));
    return {
      count,
      devices: { keys: () => [...kept.keys()].sort(), get },
      locationOf: directory.locationOf,
      factsOf: directory.factsOf,
      detector: detector(),
      hasScopedContact: this.contacts.scoped().length > 0,
      sites: this.#options.sites,
      gateways: this.engine.gateways,
      reports: this.engine.reports.fresh(),
    };
  }

  #newId(): string {
    return randomDigits(this.#options.random, 2, 16);
  }
}
