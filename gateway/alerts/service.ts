import { LatticeError, messageOf } from '../../core/errors/index.ts';
import type {
  AlertEvent,
  AlertNotification,
  AlertRule,
  AlertSilenceRequest,
  AlertsView,
  AlertTestResult,
} from '../../core/protocol/index.ts';
import { randomDigits } from '../../core/random/index.ts';
import type { AuditAuthor } from '../cluster/audit-log/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { matches, parseCondition, type RuleRecord } from './core/index.ts';
import { Engine, type EngineOptions } from './engine.ts';
import { targetsOf } from './records.ts';
import { RuleBook, type RuleRequest } from './rule-book.ts';
import { activeAlerts, deliveriesOf, type HistoryQuery, historyOf, ruleView } from './views.ts';
import { type WarningSources, warningsOf } from './warnings.ts';

const ALONE = 'This gateway notifies on its own, and shows only the alerts that it knows.';
/** A new rule is checked against a device's latest values only if the device was last seen within this time. */
const LATEST_AGE_MS_MAX = 300_000;

export interface AlertServiceOptions extends EngineOptions {
  author: AuditAuthor;
}

/** The alert operations of the API. In each method, `by` is the user to record in the audit log. */
export class AlertService {
  readonly engine: Engine;
  readonly #options: AlertServiceOptions;
  readonly #book: RuleBook;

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
    const sources = this.#sources();
    const rules = [...this.engine.mirror.rules.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    return rules.map((rule) => this.#viewOf(rule, sources));
  }

  async history(query: HistoryQuery): Promise<AlertEvent[]> {
    await this.#loaded();
    return historyOf(this.engine.mirror, query);
  }

  async add(request: RuleRequest, by: string): Promise<AlertRule> {
    const record = await this.#book.add(request, by);
    await this.engine.refreshReport();
    const nowMs = this.#options.clock.wallMs();
    const sources = this.#sources();
    const rule = this.engine.mirror.rules.get(record.name);
    for (const [device, { metrics, lastSeenMs = 0 }] of sources.devices) {
      if (rule !== undefined && nowMs - lastSeenMs < LATEST_AGE_MS_MAX && matches(rule.device, device))
        this.engine.watcher.seed(rule, device, metrics, lastSeenMs);
    }
    return this.#viewOf(record, sources);
  }

  remove(name: string, by: string): Promise<void> {
    return this.#book.remove(name, by);
  }

  async silence(name: string, request: AlertSilenceRequest, by: string): Promise<AlertRule> {
    return this.#viewOf(await this.#book.silence(name, request, by), this.#sources());
  }

  async unsilence(name: string, by: string): Promise<AlertRule> {
    return this.#viewOf(await this.#book.unsilence(name, by), this.#sources());
  }

  /** Sends a test notification from this gateway to each of the rule's destinations, without retries. */
  async test(name: string, by: string): Promise<AlertTestResult> {
    const { site, clock } = this.#options;
    const { targets, signal } = this.engine;
    const rule = await this.#book.noteTest(name, by);
    const atMs = Math.floor(clock.wallMs());
    const notification: AlertNotification = {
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
      summary: `This is a test of the rule ${name} (${rule.when})`,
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

  async #loaded(): Promise<void> {
    const { mirror } = this.engine;
    await mirror.reach(1);
    if (mirror.revision === 0)
      throw new LatticeError('COORDINATION_UNAVAILABLE', 'The alert rules cannot be read yet.');
  }

  #viewOf(record: RuleRecord, sources: WarningSources): AlertRule {
    const rule = { ...record, condition: parseCondition(record.when) };
    const warnings = [
      ...(this.engine.isAlone ? [`${this.engine.cause()}. ${ALONE}`] : []),
      ...warningsOf(rule, sources),
    ];
    return ruleView(rule, warnings, this.#options.clock.wallMs());
  }

  #sources(): WarningSources {
    const { site, detector } = this.#options;
    const devices = new Map<string, DeviceEntry>();
    for (const entry of this.#options.devices.entries()) {
      if (entry.site === site && entry.lastSeenMs !== undefined) devices.set(entry.device, entry);
    }
    return { devices, detector: detector(), gateways: this.engine.gateways, reports: this.engine.reports.fresh() };
  }

  #newId(): string {
    return randomDigits(this.#options.random, 2, 16);
  }
}
