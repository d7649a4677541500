import { isDeepStrictEqual } from 'node:util';
import { DEVICES_MAX } from '../../../../core/base/process/index.ts';
import { inSlices } from '../../../../core/base/structures/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import { eventId, MQTT_ONLY, type NewEvent, put, targetsOf } from '../../notifications/index.ts';
import { isSilenced, type Observation, type Rule, subjectOf, withFacts } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { type OverflowRecord, overflowKey } from '../state/records.ts';

const GATHER_MS = 60_000;
const SCAN_MS = 1_000;
const PER_COMMIT = 25;
const NAMED_MAX = 20;

interface Breach {
  sinceMs: number;
  isReported: boolean;
}

interface Untracked {
  rule: Rule;
  /** By alert key. */
  breaches: Map<string, Breach>;
  /** The devices for the next notification. */
  due: Set<string>;
  checkedMs: number;
  /** When the next breach will have lasted for the rule's duration. */
  nextDueMs: number;
  firedMs?: number | undefined;
}

export interface OverflowOptions {
  site: string;
  gateway: string;
  mirror: Mirror;
  bootId: string;
  /** Queues the events and applies the writes in one transaction. */
  commit: (events: NewEvent[], writes: Operation[]) => Promise<void>;
  /** Whether this gateway should send the notifications that were left unsent by another process of the given gateway. */
  isGone: (gateway: string) => boolean;
  onBusy: () => void;
  /** Whether a breach has ended without an observation here, as when its device was removed or moved to another gateway. */
  isOver: (rule: Rule, device: string, sinceMs: number) => boolean;
}

/**
 * Tracks the breaches that exceed a rule's limit on open alerts, and reports them as one combined alert per rule and gateway. The breaches
 * are in memory, but their unsent notifications are recorded in the KV store, so that a restart or a failover loses none.
 */
export class Overflow {
  count = 0;
  /** By rule id. */
  readonly rules = new Map<string, Untracked>();
  readonly #options: OverflowOptions;
  /** The events that are not committed yet: at most one `firing` and one `resolved` for each rule. */
  readonly #outbox: NewEvent[] = [];
  #changes = 0;

  constructor(options: OverflowOptions) {
    this.#options = options;
  }

  get isUnsaved(): boolean {
    return this.#changes + this.#outbox.length > 0;
  }

  get isBusy(): boolean {
    const { revision, overflows } = this.#options.mirror;
    return revision > 0 && (this.rules.size + overflows.size > 0 || this.isUnsaved);
  }

  note(rule: Rule, { device: key, level, atMs, isLate }: Observation, nowMs: number): void {
    if (level !== 'breach' && !this.rules.has(rule.id)) return;
    const create = (): Untracked => ({ rule, breaches: new Map(), due: new Set(), checkedMs: nowMs, nextDueMs: 0 });
    const state = this.rules.getOrInsertComputed(rule.id, create);
    const known = state.breaches.get(key);
    if (level === 'breach') {
      if (known !== undefined || state.breaches.size >= DEVICES_MAX) return;
      const sinceMs = rule.condition.kind === 'silent' ? atMs : Math.max(atMs, rule.createdAtMs);
      state.breaches.set(key, { sinceMs, isReported: false });
      state.nextDueMs = Math.min(state.nextDueMs, sinceMs + rule.forMs);
      this.count++;
      if (this.#changes++ === 0) this.#options.onBusy();
    } else if (known !== undefined && atMs >= Math.floor(known.sinceMs)) {
      if (level !== 'gone' && !isLate) this.#fireIfDue(rule, key, known, atMs);
      if (level !== 'band' || !known.isReported) state.breaches.delete(key);
    }
  }

  /** The names of the rules that have a breach with this key. */
  rulesOf(key: string): string[] {
    return [...this.rules.values()].filter(({ breaches }) => breaches.has(key)).map(({ rule }) => rule.name);
  }

  /**
   * Records in the KV store the breaches that have lasted for their rule's duration, and notifies about them at most once a minute for each
   * rule. Call it again if it rejects.
   */
  async check(nowMs: number): Promise<void> {
    const { mirror, bootId, isGone, commit } = this.#options;
    if (this.#outbox.length === 0) for (const state of this.rules.values()) await this.#advance(state, nowMs);
    const [events, writes, owed] = [this.#outbox.slice(0, PER_COMMIT), [] as Operation[], new Set<string>()];
    const [taken, changes] = [events.length, this.#changes];
    for (const [id, state] of this.rules) {
      if (state.firedMs === undefined) continue;
      const [key, record] = [overflowKey(id, bootId), this.#recordOf(state)];
      owed.add(key);
      if (!isDeepStrictEqual(mirror.overflows.get(key), record)) writes.push(put(key, record));
    }
    for (const [key, record] of mirror.overflows) {
      const isOwn = key === overflowKey(record.ruleId, bootId);
      if (writes.length >= PER_COMMIT || (isOwn ? owed.has(key) : !isGone(record.gateway))) continue;
      writes.push({ op: 'delete', range: { key } });
      if (!isOwn && record.count > 0) events.push(this.#eventOf(record, 'firing', nowMs));
      if (!isOwn) events.push(this.#eventOf({ ...record, count: 0, devices: [] }, 'resolved', nowMs));
    }
    // Postpones the record writes while the outbox has more events, so that no record is updated before its notification is queued.
    if (taken < this.#outbox.length) await commit(events.slice(0, taken), []);
    else if (events.length + writes.length > 0) await commit(events, writes.slice(0, PER_COMMIT));
    this.#outbox.splice(0, taken);
    this.#changes -= changes;
  }

  async #advance(state: Untracked, nowMs: number): Promise<void> {
    const { mirror, isOver } = this.#options;
    const isGathered = Math.abs(nowMs - state.checkedMs) >= GATHER_MS;
    if (!isGathered && nowMs < state.nextDueMs) return;
    state.nextDueMs = Number.POSITIVE_INFINITY;
    const rule = mirror.rules.get(state.rule.name);
    let isFiring = false;
    if (rule?.id === state.rule.id) {
      for await (const slice of inSlices(state.breaches)) {
        for (const [key, breach] of slice) {
          if (breach.sinceMs > nowMs + GATHER_MS) breach.sinceMs = nowMs;
          const dueMs = breach.sinceMs + rule.forMs;
          if (dueMs > nowMs) state.nextDueMs = Math.min(state.nextDueMs, Math.max(dueMs, nowMs + SCAN_MS));
          if (!isGathered && (breach.isReported || dueMs > nowMs)) continue;
          if (isOver(rule, subjectOf(key).device, breach.sinceMs)) state.breaches.delete(key);
          else isFiring = this.#fireIfDue(rule, key, breach, nowMs) || isFiring;
        }
      }
    } else state.breaches.clear();
    if (!isGathered) return;
    state.checkedMs = nowMs;
    if (state.due.size > 0) this.#outbox.push(this.#eventOf(this.#recordOf(state), 'firing', nowMs));
    state.due.clear();
    if (!isFiring && state.firedMs !== undefined) {
      this.#outbox.push(this.#eventOf(this.#recordOf(state), 'resolved', nowMs));
      state.firedMs = undefined;
    }
    if (state.breaches.size === 0) this.rules.delete(state.rule.id);
  }

  /**
   * Adds a breach to the next notification once it has lasted for `rule.forMs`, unless it is silenced or has meanwhile become a regular
   * alert of the rule. Returns whether the breach has fired.
   */
  #fireIfDue(rule: Rule, key: string, breach: Breach, atMs: number): boolean {
    if (breach.isReported || atMs - breach.sinceMs < rule.forMs) return breach.isReported;
    breach.isReported = !isSilenced(rule, key, atMs) && !this.#options.mirror.open.get(key)?.has(rule.name);
    const state = this.rules.get(rule.id);
    if (!breach.isReported || state === undefined) return false;
    state.due.add(subjectOf(key).device);
    state.firedMs ??= Math.floor(atMs);
    this.#changes++;
    return true;
  }

  #recordOf({ rule: { id, name, when }, due, firedMs: sinceMs = 0 }: Untracked): OverflowRecord {
    const [{ gateway }, devices] = [this.#options, [...due].slice(0, NAMED_MAX)];
    return { ruleId: id, gateway, rule: name, when, count: due.size, devices, sinceMs };
  }

  #eventOf({ ruleId, gateway, ...record }: OverflowRecord, state: 'firing' | 'resolved', atMs: number): NewEvent {
    const { site, mirror } = this.#options;
    const about = { ...record, site, state, device: gateway, atMs };
    const notification = withFacts({ id: eventId(ruleId, about), ...about }, { kind: 'overflow' });
    const rule = mirror.rules.get(record.rule);
    const targets = targetsOf(rule && (rule.id === ruleId || rule.isEdit) ? rule : MQTT_ONLY);
    return { notification, isSilenced: false, isReminder: false, targets };
  }
}
