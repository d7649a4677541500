import { z } from 'zod';
import type { InputMessage } from '../protocol/index.ts';
import { type InputRule, type InputsConfig, ruleSchema } from './config.ts';
import { fillTemplate } from './pattern.ts';

/*
 * Decoding rules that `lattice input add` adds at run time. Each broker records the range of journal sequence numbers to which
 * each rule applies, and sends those ranges to gateways with the messages. So no clock, delay or later change affects decoding.
 */

export const ADDED_RULES_MAX = 200;
export const NO_RULES: readonly InputRule[] = [];

export interface RuledMessage extends InputMessage {
  /** The added rules that were in force when the broker received it. */
  addedRules?: readonly InputRule[] | undefined;
}

export const addedRuleSchema = z.object({
  rule: ruleSchema,
  addedMs: z.number().describe('Mesh time in Unix ms.'),
  by: z.string().describe('The operator.'),
});
export type AddedRule = z.output<typeof addedRuleSchema>;

/** The range of one broker's feed sequence numbers in which each rule was in force: `from` is included, `until` is not. */
export const ruleSpansSchema = z.array(z.object({ rule: ruleSchema, from: z.number(), until: z.number().optional() }));
export type RuleSpan = z.output<typeof ruleSpansSchema>[number];

/** Converts a rule's topic to an MQTT filter, with `+` for each capture. There is at most one added rule per filter. */
export function filterOf(pattern: string): string {
  return fillTemplate(pattern, () => '+');
}

/** Sorts by precedence: level by level, a name comes before `+`, and `+` before `#`. */
export function bySpecificity(one: InputRule, other: InputRule): number {
  const rankOf = ({ topic }: InputRule): string => {
    const levels = filterOf(topic).split('/');
    const ranks = levels.map((level) => (level === '#' ? 3 : level === '+' ? 2 : Number(level.includes('+'))));
    return `${ranks.join('')} ${topic}`;
  };
  return rankOf(one) < rankOf(other) ? -1 : 1;
}

/** Appends the added rules to those from the settings, which take precedence. */
export function withRules(config: InputsConfig, added: readonly InputRule[]): InputsConfig {
  return { ...config, rules: [...config.rules, ...added] };
}

/** Memoizes `create`, so that it runs once for each list of added rules. */
export function forAddedRules<T>(
  config: InputsConfig,
  create: (config: InputsConfig) => T,
): (added?: readonly InputRule[]) => T {
  const made = new WeakMap<readonly InputRule[], T>();
  return (added = NO_RULES) => {
    if (!made.has(added)) made.set(added, create(withRules(config, added)));
    return made.get(added) as T;
  };
}

/** Looks up which added rules were in force at a sequence number of one broker's feed. */
export class RuleHistory {
  readonly latest: readonly InputRule[];
  readonly #spans: readonly RuleSpan[];
  readonly #latestFrom: number;
  #past = { from: 0, until: 0, rules: NO_RULES };

  constructor(spans: readonly RuleSpan[] = []) {
    this.#spans = spans;
    this.#latestFrom = Math.max(0, ...spans.map(({ from, until }) => until ?? from));
    this.latest = this.#rulesAt(this.#latestFrom);
  }

  /** Returns the same list for consecutive messages, until the rules change. */
  at(sequence: number): readonly InputRule[] {
    if (sequence >= this.#latestFrom) return this.latest;
    if (sequence < this.#past.from || sequence >= this.#past.until) {
      const changes = this.#spans.flatMap(({ from, until }) => [from, until ?? from]);
      const from = Math.max(0, ...changes.filter((each) => each <= sequence));
      const until = Math.min(...changes.filter((each) => each > sequence));
      this.#past = { from, until, rules: this.#rulesAt(sequence) };
    }
    return this.#past.rules;
  }

  #rulesAt(sequence: number): readonly InputRule[] {
    const spans = this.#spans.filter(({ from, until = Infinity }) => from <= sequence && sequence < until);
    return spans.length === 0 ? NO_RULES : spans.map(({ rule }) => rule).sort(bySpecificity);
  }
}
