import { type CountedIssue, countedIssueSchema, type NormalReading } from '../../../core/protocol/index.ts';
import type { StateValue } from '../../cluster/crdt/index.ts';
import {
  ISSUES_LEAF,
  LABEL_PREFIX,
  metricLeaf,
  OUT_OF_RANGE_PREFIX,
  ROLE_PREFIX,
  RULE_LEAF,
  SENT_UNIT_PREFIX,
  STATES_PREFIX,
  UNIT_PREFIX,
} from './places.ts';

/** Limit on the issues (fields not stored as they were sent) kept per device; at the limit, the least recent is dropped. */
const ISSUES_MAX = 20;
const TEXT_LENGTH_MAX = 200;
/** Pending units, labels and issues are written to the CRDT state immediately once this many devices have some. */
const PENDING_MAX = 10_000;
/** How far a broker's receive times may run ahead of this gateway's clock. */
const AHEAD_MS_MAX = 5_000;
const issuesSchema = countedIssueSchema.array();

export type FieldNote = Pick<NormalReading, 'units' | 'convertedFrom' | 'labels' | 'roles' | 'states' | 'issues'> & {
  /** The input rule's topic, and the values that it read. */
  ruled?: { rule: string; metrics: object } | undefined;
};

interface Leaves {
  get: (key: string, leaf: string) => unknown;
  set: (key: string, leaf: string, value: StateValue | undefined) => void;
  /** Whether another gateway wrote the value, or this one before it restarted. */
  isInherited: (key: string, leaf: string) => boolean;
}

interface Pending {
  units: Record<string, string>;
  sent?: Record<string, string>;
  ruled?: FieldNote['ruled'];
  labels: Record<string, string>;
  roles: Record<string, string>;
  states: Record<string, string>;
  issues: CountedIssue[] | undefined;
}

export class FieldNotes {
  /** The number of fields since startup that were not stored as they were sent. */
  issueCount = 0;
  readonly #leaves: Leaves;
  readonly #nowMs: () => number;
  readonly #pending = new Map<string, Pending>();
  /** Unwritten counts, by device and metric. */
  readonly #outOfRange = new Map<string, Map<string, CountedIssue>>();

  constructor(leaves: Leaves, nowMs: () => number) {
    this.#leaves = leaves;
    this.#nowMs = nowMs;
  }

  /** `key`: site/device. */
  note(
    key: string,
    { units, convertedFrom, labels, roles, states, issues = [], ruled }: FieldNote,
    lastMs: number,
  ): void {
    const pending: Pending = this.#pending.get(key) ?? {
      units: {},
      labels: {},
      roles: {},
      states: {},
      issues: undefined,
    };
    this.#pending.set(key, pending);
    Object.assign(pending.units, units);
    if (convertedFrom) pending.sent = Object.assign(pending.sent ?? {}, convertedFrom);
    if (ruled) pending.ruled = ruled;
    Object.assign(pending.labels, labels);
    Object.assign(pending.roles, roles);
    Object.assign(pending.states, states);
    this.issueCount += issues.length;
    const isInherited = issues.length > 0 && this.#leaves.isInherited(key, ISSUES_LEAF);
    const inherited = isInherited ? issuesOf(this.#leaves.get(key, ISSUES_LEAF)) : undefined;
    for (const issue of issues.slice(0, ISSUES_MAX)) {
      const field = issue.field.slice(0, TEXT_LENGTH_MAX);
      if (inherited?.some((each) => each.field === field && this.#includes(each, lastMs))) continue;
      const known = pending.issues ?? issuesOf(this.#leaves.get(key, ISSUES_LEAF)) ?? [];
      const count = (known.find((each) => each.field === field)?.count ?? 0) + 1;
      const others = known.filter((each) => each.field !== field).slice(0, ISSUES_MAX - 1);
      pending.issues = [{ field, reason: issue.reason.slice(0, TEXT_LENGTH_MAX), count, lastMs }, ...others];
    }
    if (this.#pending.size >= PENDING_MAX) this.flush();
  }

  unitOf(key: string, field: string): string | undefined {
    const unit = this.#pending.get(key)?.units[field] ?? this.#leaves.get(key, UNIT_PREFIX + field);
    return typeof unit === 'string' ? unit : undefined;
  }

  noteOutOfRange(key: string, field: string, raw: number, lastMs: number, why = 'was outside its valid range'): void {
    this.issueCount++;
    const counts = this.#outOfRange.get(key) ?? new Map<string, CountedIssue>();
    const leaf = OUT_OF_RANGE_PREFIX + field;
    const known = counts.get(field) ?? outOfRangeOf(this.#leaves.get(key, leaf));
    if (known && !counts.has(field) && this.#leaves.isInherited(key, leaf) && this.#includes(known, lastMs)) return;
    const reason = `${why} (raw value ${raw}), so it is unavailable`;
    this.#outOfRange.set(key, counts.set(field, { field, reason, count: (known?.count ?? 0) + 1, lastMs }));
  }

  flush(): void {
    for (const [key, counts] of this.#outOfRange)
      for (const [field, issue] of counts) this.#leaves.set(key, OUT_OF_RANGE_PREFIX + field, issue);
    this.#outOfRange.clear();
    for (const [key, { units, sent = {}, labels, roles, states, issues, ruled }] of this.#pending) {
      if (ruled) this.#noteRule(key, ruled, sent);
      this.#describe(key, UNIT_PREFIX, units);
      this.#describe(key, SENT_UNIT_PREFIX, sent);
      this.#describe(key, LABEL_PREFIX, labels);
      this.#describe(key, STATES_PREFIX, states);
      this.#describe(key, ROLE_PREFIX, roles);
      if (issues !== undefined) this.#leaves.set(key, ISSUES_LEAF, issues);
    }
    this.#pending.clear();
  }

  /**
   * Whether an inherited count includes the message received at `atMs`, which may be read again after a restart or failover. An unread
   * older message from another broker also passes for counted. This process's own counts are not checked, since messages can share a
   * receive time. A saved timestamp in the future means that the clock was set back, so the message is new.
   */
  #includes({ lastMs }: CountedIssue, atMs: number): boolean {
    return atMs <= lastMs && lastMs <= this.#nowMs() + AHEAD_MS_MAX;
  }

  /** Saves the device's rule, and withdraws the units that its rule no longer states. */
  #noteRule(key: string, { rule, metrics }: NonNullable<FieldNote['ruled']>, sent: object): void {
    const { get, set } = this.#leaves;
    if (get(key, RULE_LEAF) !== rule) set(key, RULE_LEAF, rule);
    for (const name in metrics) {
      if (Object.hasOwn(sent, name) || get(key, SENT_UNIT_PREFIX + name) === undefined) continue;
      for (const prefix of [SENT_UNIT_PREFIX, UNIT_PREFIX]) set(key, prefix + name, undefined);
    }
  }

  /** Writes each metric's unit, label or role, except for metrics that the limit on metric names refused. */
  #describe(key: string, prefix: string, texts: Record<string, string>): void {
    const { get, set } = this.#leaves;
    for (const [name, text] of Object.entries(texts)) {
      if (get(key, metricLeaf(name)) !== undefined) set(key, prefix + name, text);
    }
  }
}

export function issuesOf(value: unknown): CountedIssue[] | undefined {
  return value === undefined ? undefined : issuesSchema.safeParse(value).data;
}

export function outOfRangeOf(value: unknown): CountedIssue | undefined {
  return countedIssueSchema.safeParse(value).data;
}
