import { inSlices } from '../../core/collections/index.ts';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import { ALERTS, type MetricAlerts } from '../../core/operations/alerts.ts';
import type { HeartbeatRequest, HeartbeatView } from '../../core/protocol/heartbeat.ts';
import {
  type AlertEvent,
  type AlertNotification,
  type AlertRule,
  type AlertSilenceRequest,
  type AlertsView,
  type AlertTestResult,
  isProbe,
} from '../../core/protocol/index.ts';
import { randomDigits } from '../../core/random/index.ts';
import type { AuditAuthor } from '../cluster/audit-log/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { clarifiedWhen, type Rule, type RuleRecord, ruleOf, selects, writtenWhen } from './core/index.ts';
import { Engine, type EngineOptions } from './engine.ts';
import { metricAlerts } from './metric-alerts.ts';
import { movedEvents } from './moves.ts';
import { HEARTBEAT_KEY, put, targetsOf } from './records.ts';
import { RuleBook, type RuleChange, type RuleRequest } from './rule-book.ts';
import { activeAlerts, deliveriesOf, type HistoryQuery, historyOf, ruleView } from './views.ts';
import { ALIKE_MAX, type WarningSources, warningsOf } from './warnings.ts';

/** Warnings read every device, and an open console polls them, so those of a large fleet are cached. */
const CACHED_MS_PER_DEVICE = 3;
const ALONE = 'This gateway notifies on its own, and shows only the alerts that it knows.';
const UNCONFIRMED = ' The rule is unconfirmed: it may have been changed or removed on another node.';

type Sources = WarningSources & { count: number };

export interface AlertServiceOptions extends EngineOptions {
  author: AuditAuthor;
}

/** The alert operations of the API. In each method, `by` is the user to record in the audit log. */
export class AlertService {
  readonly engine: Engine;
  readonly #options: AlertServiceOptions;
  readonly #book: RuleBook;
  #checked: { version: number; untilMs: number; warnings: Promise<Map<string, string[]>> } | undefined;

  constructor(options: AlertServiceOptions) {
    this.#options = options;
    this.engine = new Engine(options);
    const { mirror } = this.engine;
    this.#book = new RuleBook({ ...options, group: options.agreement.coordinator, mirror, newId: () => this.#newId() });
  }

  /** Throws COORDINATION_UNAVAILABLE just after a start without a quorum, as do `rules` and `history`. */
  async view(): Promise<AlertsView> {
    const { mirror } = this.engine;
    const rules = await this.rules();
    return { rules, active: activeAlerts(mirror, this.#options.clock.wallMs()), deliveries: deliveriesOf(mirror) };
  }

  async rules(): Promise<AlertRule[]> {
    await this.#loaded();
    const rules = [...this.engine.mirror.rules.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    const warnings = rules.length === 0 ? undefined : await this.#warnings(rules);
    return rules.map((rule) => this.#viewOf(rule, warnings?.get(rule.name) ?? []));
  }

  async history(query: HistoryQuery): Promise<AlertEvent[]> {
    await this.#loaded();
    return historyOf(movedEvents(this.engine.mirror, this.#options.names), query);
  }

  async ofMetric(query: { device: string; metric: string }): Promise<MetricAlerts> {
    await this.#loaded();
    const events = movedEvents(this.engine.mirror, this.#options.names);
    return metricAlerts(this.engine, query, events, this.#options.clock.wallMs());
  }

  async add(request: RuleRequest, by: string): Promise<AlertRule> {
    const until = request.until && this.#clarified(request.until);
    return this.#started(await this.#book.add({ ...request, when: this.#clarified(request.when), until }, by));
  }

  async edit(name: string, change: RuleChange, by: string): Promise<AlertRule> {
    const clarified = { ...change };
    for (const key of ['when', 'until'] as const) {
      const text = change[key];
      if (text && text !== this.engine.mirror.rules.get(name)?.[key]) clarified[key] = this.#clarified(text);
    }
    return this.#started(await this.#book.edit(name, clarified, by));
  }

  /** Call when a device of this site is renamed or merged into another. */
  moveDevice(from: string, to: string, by: string, isMerge = false): Promise<void> {
    return this.#book.moveDevice(from, to, by, isMerge);
  }

  remove(name: string, by: string): Promise<void> {
    return this.#book.remove(name, by);
  }

  async silence(name: string, request: AlertSilenceRequest, by: string): Promise<AlertRule> {
    return this.#checkedView(await this.#book.silence(name, request, by), await this.#sources());
  }

  async unsilence(name: string, by: string): Promise<AlertRule> {
    return this.#checkedView(await this.#book.unsilence(name, by), await this.#sources());
  }

  /** Sends a test notification from this gateway to each of the rule's destinations, without retries. */
  async test(name: string, by: string): Promise<AlertTestResult> {
    const { site, clock } = this.#options;
    const { targets, signal } = this.engine;
    const rule = await this.#book.noteTest(name, by);
    const when = writtenWhen(rule.when);
    const atMs = Math.floor(clock.wallMs());
    const notification: AlertNotification = {
      id: `test-${this.#newId()}`,
      site,
      rule: name,
      when,
      state: 'test',
      atMs,
      sinceMs: atMs,
      device: 'site',
      devices: [],
      count: 0,
      summary: `This is a test of the rule ${name} (${when})`,
    };
    const results = targetsOf(rule).map((target) => {
      const destination = targets.labelOf(target, name);
      return targets.send(target, { notification, sequence: 0 }, signal).then(
        (ok) => ({ destination, ok }),
        (error: unknown) => ({ destination, ok: false, reason: messageOf(error) }),
      );
    });
    return { results: await Promise.all(results) };
  }

  async heartbeat(): Promise<{ heartbeat: HeartbeatView | undefined }> {
    await this.#loaded();
    return { heartbeat: this.engine.heartbeat.view() };
  }

  async setHeartbeat(request: HeartbeatRequest, by: string): ReturnType<AlertService['heartbeat']> {
    const setting = this.engine.heartbeat.settingOf(request);
    const { secret: _secret, ...shown } = setting;
    await this.#book.commit({ act: ALERTS.setHeartbeat.audit, details: { ...shown, by } }, [
      put(HEARTBEAT_KEY, setting),
    ]);
    return this.heartbeat();
  }

  /** Throws ALERT_RULE_UNKNOWN if there is no heartbeat, as does `testHeartbeat`. */
  async removeHeartbeat(by: string): Promise<void> {
    const details = { host: await this.#heartbeatHost(), by };
    await this.#book.commit({ act: ALERTS.removeHeartbeat.audit, details }, [
      { op: 'delete', range: { key: HEARTBEAT_KEY } },
    ]);
  }

  async testHeartbeat(by: string): Promise<AlertTestResult> {
    const destination = await this.#heartbeatHost();
    await this.#book.commit({ act: ALERTS.testHeartbeat.audit, details: { host: destination, by } }, []);
    const reason = await this.engine.heartbeat.call(this.engine.signal).then(() => undefined, messageOf);
    return { results: [{ destination, ok: reason === undefined, reason }] };
  }

  async #heartbeatHost(): Promise<string> {
    const { heartbeat } = await this.heartbeat();
    if (heartbeat === undefined) throw new LatticeError('ALERT_RULE_UNKNOWN', 'No heartbeat URL is set.');
    return heartbeat.host;
  }

  /** Checks a new or changed rule against the devices' latest values. */
  async #started(record: RuleRecord): Promise<AlertRule> {
    const { engine } = this;
    await Promise.all([engine.refreshReport(), this.#options.labels.load()]);
    const rule = engine.mirror.rules.get(record.name);
    return this.#checkedView(record, await this.#sources(rule));
  }

  #clarified(when: string): string {
    return clarifiedWhen(when, (metric) =>
      [...this.#options.devices.entries()].some(
        (entry) => this.#hasReported(entry) && Object.hasOwn(entry.metrics, metric),
      ),
    );
  }

  async #loaded(): Promise<void> {
    const { mirror } = this.engine;
    await mirror.reach(1);
    if (mirror.revision === 0)
      throw new LatticeError('COORDINATION_UNAVAILABLE', 'The alert rules cannot be read yet.');
  }

  #warnings(rules: Rule[]): Promise<Map<string, string[]>> {
    const [{ clock }, version] = [this.#options, this.engine.mirror.rulesVersion];
    if (this.#checked?.version === version && clock.monotonicMs() < this.#checked.untilMs)
      return this.#checked.warnings;
    const check = (sources: Sources): Map<string, string[]> => {
      checked.untilMs = clock.monotonicMs() + Math.max(0, sources.count - ALIKE_MAX) * CACHED_MS_PER_DEVICE;
      return new Map(rules.map((rule) => [rule.name, warningsOf(rule, sources)]));
    };
    const checked = { version, untilMs: Number.POSITIVE_INFINITY, warnings: this.#sources().then(check) };
    this.#checked = checked;
    return checked.warnings;
  }

  #checkedView(record: RuleRecord, sources: WarningSources): AlertRule {
    return this.#viewOf(record, warningsOf(ruleOf(record), sources));
  }

  #viewOf(record: RuleRecord, found: string[]): AlertRule {
    const rule = ruleOf(record);
    const isUnconfirmed = this.engine.isAlone && this.engine.gateways.length > 1;
    const warnings = [
      ...(this.engine.isAlone ? [`${this.engine.cause()}. ${ALONE}${isUnconfirmed ? UNCONFIRMED : ''}`] : []),
      ...found,
    ];
    return { ...ruleView(rule, warnings, this.#options.clock.wallMs()), ...(isUnconfirmed && { isUnconfirmed }) };
  }

  #hasReported(entry: DeviceEntry | undefined): entry is DeviceEntry {
    return entry?.site === this.#options.site && entry.lastSeenMs !== undefined && !isProbe(entry.device);
  }

  /** Also checks the rule `started` against each device's latest values. */
  async #sources(started?: Rule): Promise<Sources> {
    const { detector, devices, entryOf } = this.#options;
    const {
      directory: { locationOf },
      mirror,
      watcher,
    } = this.engine;
    const patterns = [...mirror.rules.values()].filter(({ device }) => device !== '*' && device.includes('*'));
    const [kept, alike] = [new Map<string, DeviceEntry>(), new Map<string, number>()];
    let count = 0;
    for await (const slice of inSlices(devices.entries())) {
      for (const entry of slice.filter((each) => this.#hasReported(each))) {
        const { device, metrics, units, batteries } = entry;
        const covered = patterns.map(({ selector }) => selects(selector, device, locationOf(device)));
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
      locationOf,
      detector: detector(),
      gateways: this.engine.gateways,
      reports: this.engine.reports.fresh(),
    };
  }

  #newId(): string {
    return randomDigits(this.#options.random, 2, 16);
  }
}
