import { getOrCreate, inSlices } from '../../core/collections/index.ts';
import { DEVICES_MAX } from '../../core/process/index.ts';
import { ALERTS_PER_RULE_MAX, isSilenced, type Observation, type Rule, subjectOf, writtenWhen } from './core/index.ts';
import { eventId, type NewEvent } from './evaluator.ts';
import type { Mirror } from './mirror.ts';
import { targetsOf } from './records.ts';

const GATHER_MS = 60_000;
const NAMED_MAX = { summary: 5, payload: 20 };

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
  firedMs?: number | undefined;
}

export interface OverflowOptions {
  site: string;
  gateway: string;
  mirror: Mirror;
  announce: (event: NewEvent) => void;
  /** Whether a breach has ended without an observation here, as when its device was removed or moved to another gateway. */
  isOver: (rule: Rule, device: string, sinceMs: number) => boolean;
}

/** Keeps in memory the breaches that a rule has no room for, and reports them as one alert of this gateway. */
export class Overflow {
  count = 0;
  /** By rule id. */
  readonly rules = new Map<string, Untracked>();
  readonly #options: OverflowOptions;

  constructor(options: OverflowOptions) {
    this.#options = options;
  }

  note(rule: Rule, { device: key, level, atMs, isLate }: Observation, nowMs: number): void {
    if (level !== 'breach' && !this.rules.has(rule.id)) return;
    const create = (): Untracked => ({ rule, breaches: new Map(), due: new Set(), checkedMs: nowMs });
    const state = getOrCreate(this.rules, rule.id, create);
    const known = state.breaches.get(key);
    if (level === 'breach') {
      if (known !== undefined || state.breaches.size >= DEVICES_MAX) return;
      const sinceMs = rule.condition.kind === 'silent' ? atMs : Math.max(atMs, rule.createdAtMs);
      state.breaches.set(key, { sinceMs, isReported: false });
      this.count++;
    } else if (known !== undefined && atMs >= Math.floor(known.sinceMs)) {
      if (level !== 'gone' && !isLate) this.#fireIfDue(rule, key, known, atMs);
      if (level !== 'band' || !known.isReported) state.breaches.delete(key);
    }
  }

  /** The names of the rules that have a breach with this key. */
  rulesOf(key: string): string[] {
    return [...this.rules.values()].filter(({ breaches }) => breaches.has(key)).map(({ rule }) => rule.name);
  }

  /** Sends the notifications that are due, once a minute for each rule. */
  async check(nowMs: number): Promise<void> {
    const { mirror, isOver } = this.#options;
    for (const [id, state] of this.rules) {
      if (Math.abs(nowMs - state.checkedMs) < GATHER_MS) continue;
      state.checkedMs = nowMs;
      const rule = mirror.rules.get(state.rule.name);
      let isFiring = false;
      if (rule?.id === id) {
        for await (const slice of inSlices(state.breaches)) {
          for (const [key, breach] of slice) {
            if (breach.sinceMs > nowMs + GATHER_MS) breach.sinceMs = nowMs;
            if (isOver(rule, subjectOf(key).device, breach.sinceMs)) state.breaches.delete(key);
            else isFiring = this.#fireIfDue(rule, key, breach, nowMs) || isFiring;
          }
        }
        if (state.due.size > 0) this.#notify(rule, state, 'firing');
      } else state.breaches.clear();
      if (!isFiring && state.firedMs !== undefined)
        this.#notify(rule?.id === id ? rule : { ...state.rule, destinations: [] }, state, 'resolved');
      if (state.breaches.size === 0) this.rules.delete(id);
    }
  }

  /** Skips a breach for which the rule has found room since. Returns whether it has fired. */
  #fireIfDue(rule: Rule, key: string, breach: Breach, atMs: number): boolean {
    if (breach.isReported || atMs - breach.sinceMs < rule.forMs) return breach.isReported;
    breach.isReported = !isSilenced(rule, key, atMs) && !this.#options.mirror.open.get(key)?.has(rule.name);
    if (breach.isReported) this.rules.get(rule.id)?.due.add(subjectOf(key).device);
    return breach.isReported;
  }

  #notify(rule: Rule, untracked: Untracked, state: 'firing' | 'resolved'): void {
    const { site, gateway, announce } = this.#options;
    const { due, checkedMs: atMs, firedMs: sinceMs = atMs } = untracked;
    const [when, count, devices] = [writtenWhen(rule.when), due.size, [...due].slice(0, NAMED_MAX.payload)];
    const summary =
      state === 'firing'
        ? `${when} on ${count} more, such as ${devices.slice(0, NAMED_MAX.summary).join(', ')}. A rule lists only ${ALERTS_PER_RULE_MAX} alerts`
        : `${when}: the devices beyond the rule's limit have recovered, or ${gateway} no longer watches them`;
    const facts = { site, state, rule: rule.name, when, device: gateway, count, devices, sinceMs, atMs, summary };
    due.clear();
    untracked.firedMs = state === 'firing' ? sinceMs : undefined;
    const notification = { id: eventId(rule.id, facts), ...facts };
    announce({ notification, isSilenced: false, isReminder: false, targets: targetsOf(rule) });
  }
}
