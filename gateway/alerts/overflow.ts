import { getOrCreate } from '../../core/collections/index.ts';
import { DEVICES_MAX } from '../../core/process/index.ts';
import { ALERTS_PER_RULE_MAX, isSilenced, type Rule, subjectOf, writtenWhen } from './core/index.ts';
import { eventId, type NewEvent } from './evaluator.ts';
import type { Mirror } from './mirror.ts';
import { targetsOf } from './records.ts';

const GATHER_MS = 60_000;
/** A device that still breaches is reported again after this long. */
const REPEAT_MS = 3_600_000;
const NAMED_MAX = { summary: 5, payload: 20 };

/** Reports the breaches that a rule has no room to track, in one notification a minute at most. */
export class Overflow {
  count = 0;
  /** By rule name. */
  readonly #rules = new Map<string, { known: Set<string>; fresh: string[]; firstMs: number; freshMs: number }>();

  note(rule: Rule, key: string, nowMs: number): void {
    const create = () => ({ known: new Set<string>(), fresh: [], firstMs: nowMs, freshMs: nowMs });
    const [state, { device }] = [getOrCreate(this.#rules, rule.name, create), subjectOf(key)];
    if (state.known.has(device) || state.known.size >= DEVICES_MAX || isSilenced(rule, key, nowMs)) return;
    state.known.add(device);
    if (state.fresh.push(device) === 1) state.freshMs = nowMs;
    this.count++;
  }

  has({ name }: Rule, device: string): boolean {
    return this.#rules.get(name)?.known.has(device) === true;
  }

  /** Takes the notifications that are due. */
  *take(site: string, mirror: Mirror, atMs: number): Generator<NewEvent> {
    for (const [name, { fresh, firstMs, freshMs }] of this.#rules) {
      const rule = mirror.rules.get(name);
      if (rule !== undefined && Math.abs(atMs - freshMs) < GATHER_MS) continue;
      if (rule === undefined || !mirror.isFull(rule) || Math.abs(atMs - firstMs) > REPEAT_MS) this.#rules.delete(name);
      if (rule === undefined || fresh.length === 0) continue;
      const [when, count, devices] = [
        writtenWhen(rule.when),
        fresh.length,
        fresh.splice(0).slice(0, NAMED_MAX.payload),
      ];
      const summary = `${when} on ${count} more, such as ${devices.slice(0, NAMED_MAX.summary).join(', ')}. A rule tracks ${ALERTS_PER_RULE_MAX} alerts, so their recovery may not be reported`;
      const facts = {
        site,
        rule: name,
        when,
        device: 'site',
        count,
        devices,
        sinceMs: Math.floor(freshMs),
        atMs,
        summary,
      };
      const notification = { id: eventId(rule.id, facts), state: 'firing', ...facts } as const;
      yield { notification, isSilenced: false, isReminder: false, targets: targetsOf(rule) };
    }
  }
}
