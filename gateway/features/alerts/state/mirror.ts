import { assign, type MirrorOptions, OutboxMirror } from '../../notifications/index.ts';
import { ALERTS_PER_RULE_MAX, type Alert, type Rule, type RuleRecord, ruleOf, selectorOf } from '../core/index.ts';
import type { AwayRecord, Bucket, InboxEntry, OverflowRecord } from './records.ts';

export interface RuleState {
  ruleId: string;
  when: string;
  alerts: Map<string, Alert>;
  /** How many of the rule's alerts are pending or firing. */
  active: number;
}

/** What may be read of a `Mirror` outside the engine. */
export type AlertState = Readonly<Pick<Mirror, 'rules' | 'alertsOf' | 'events' | 'head' | 'revision' | 'rulesVersion'>>;

/** This gateway's copy of the rules and their alerts, and of the outbox. */
export class Mirror extends OutboxMirror<Rule> {
  /** The devices that a user has marked as out of use, so that their silence raises no alert. Keyed by device name. */
  readonly away = new Map<string, AwayRecord>();
  /** The unsent notifications about breaches that exceed a rule's limit on open alerts. Keyed by KV key. */
  readonly overflows = new Map<string, OverflowRecord>();
  /** Both maps are keyed by rule name. A rule's `inbox` entries are in write order. */
  readonly states = new Map<string, RuleState>();
  readonly inbox = new Map<string, Map<string, InboxEntry>>();
  /** By device: the names of the rules for which it has a pending or firing alert. */
  readonly open = new Map<string, Set<string>>();
  readonly #buckets = new Map<string, Bucket>();
  readonly #site: Pick<Rule, 'timeZone' | 'factsOf'>;

  constructor(options: MirrorOptions & Pick<Rule, 'timeZone' | 'factsOf'> & { labels?: { isLoaded: boolean } }) {
    super(options);
    const { timeZone, labels, factsOf } = options;
    this.#site = { timeZone, factsOf: (device) => (labels?.isLoaded ? factsOf?.(device) : undefined) };
  }

  /** The rule's alerts; empty if the stored state belongs to an earlier rule of the same name. */
  alertsOf({ name, id }: Rule): ReadonlyMap<string, Alert> {
    const state = this.states.get(name);
    return state?.ruleId === id ? state.alerts : new Map();
  }

  /** The firing alerts of a shared outage, except those of one rule. */
  alertsIn(incident: number | undefined, except?: string): [key: string, alert: Alert][] {
    return [...this.states].flatMap(([name, { alerts }]) =>
      name === except
        ? []
        : [...alerts].filter(([, { phase, noData }]) => phase === 'firing' && noData?.incident === incident),
    );
  }

  isFull({ name, id }: Rule): boolean {
    const state = this.states.get(name);
    return state?.ruleId === id && state.active >= ALERTS_PER_RULE_MAX;
  }

  protected clear(): void {
    for (const map of [this.away, this.overflows, this.states, this.inbox, this.open, this.#buckets]) map.clear();
  }

  protected parse(kind: string, name: string, key: string, value: unknown): void {
    if (kind === 'state') this.#applyBucket(key, name, value as Bucket | undefined);
    else if (kind === 'away') assign(this.away, name, value as AwayRecord | undefined);
    else if (kind === 'overflow') assign(this.overflows, key, value as OverflowRecord | undefined);
    else if (kind === 'rules') {
      const record = value as RuleRecord | undefined;
      // Checks the selector here, since a damaged one would fail every evaluation.
      assign(this.rules, name, record && { ...ruleOf(record), selector: selectorOf(record.selector), ...this.#site });
    } else if (kind === 'inbox') {
      const entries = this.inbox.getOrInsertComputed(name, () => new Map());
      assign(entries, key, value as InboxEntry | undefined);
      if (entries.size === 0) this.inbox.delete(name);
    }
  }

  #applyBucket(key: string, name: string, bucket: Bucket | undefined): void {
    const state = this.states.getOrInsertComputed(name, () => ({ ruleId: '', when: '', alerts: new Map(), active: 0 }));
    for (const [device, { phase }] of this.#buckets.get(key)?.alerts ?? []) {
      if (phase !== 'over') state.active--;
      state.alerts.delete(device);
      const rules = this.open.get(device);
      if (rules?.delete(name) && rules.size === 0) this.open.delete(device);
    }
    assign(this.#buckets, key, bucket);
    if (bucket !== undefined) [state.ruleId, state.when] = [bucket.ruleId, bucket.when];
    for (const [device, alert] of bucket?.alerts ?? []) {
      state.alerts.set(device, alert);
      if (alert.phase !== 'over') state.active++;
      if (alert.phase !== 'over' && alert.end === undefined)
        this.open.getOrInsertComputed(device, () => new Set()).add(name);
    }
    if (state.alerts.size === 0) this.states.delete(name);
  }
}
