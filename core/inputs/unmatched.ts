import type { FieldIssue } from '../protocol/index.ts';
import type { InputRule } from './config.ts';
import type { Access } from './declarations.ts';

/**
 * Returns an issue for each name in a rule's options that has never matched a field, and so may be mistyped. `names` are the
 * fields of one message. Matches are remembered, since a rule may also cover messages and devices that lack the field. If the
 * rule stores nothing from a message, issues would make it a dead letter, so they are returned only while no `pick` name has ever
 * matched.
 */
export function unmatchedOptions(rule: InputRule, names: string[], isStored: boolean, access: Access): FieldIssue[] {
  const { topic, pick = [], rename, scale, offset, units } = rule;
  const isUnmatched = (option: string): boolean => {
    if (access.store.get(`options/${topic}`, option) !== undefined) return false;
    // Names from `pick` are passed with a trailing dot, and also match the fields nested under them.
    if (!names.some((name) => (option.endsWith('.') ? `${name}.`.startsWith(option) : name === option))) return true;
    try {
      access.write(`options/${topic}`, option, true);
    } catch {
      // The declaration store is full; keep the reading anyway.
    }
    return false;
  };
  const picks = pick.filter((name) => isUnmatched(`${name}.`));
  const others = [rename, scale, offset, units].flatMap(Object.keys).filter(isUnmatched);
  if (names.length === 0 || (!isStored && picks.length < pick.length)) return [];
  return [...new Set([...others, ...picks])].map((field) => {
    const reason = `is in the rule for ${topic}, but has matched no field yet; the message has ${names.slice(0, 8).join(', ')}`;
    return { field, reason };
  });
}
