import type { FieldIssue } from '../protocol/index.ts';
import type { InputRule } from './config.ts';
import type { Access } from './declarations.ts';

/**
 * Returns an issue for each field name in a rule's options that has never matched, and so may be mistyped. `names` are one
 * message's fields. Matches are remembered, since a rule may also cover messages that lack the field. Issues would turn a message
 * that stores nothing into a dead letter, so such a message gets them only if no `pick` name has ever matched.
 */
export function unmatchedOptions(rule: InputRule, names: string[], isStored: boolean, access: Access): FieldIssue[] {
  const { topic, pick = [], rename, scale, offset, units } = rule;
  const isUnmatched = (option: string): boolean => {
    if (access.store.get(`options/${topic}`, option) !== undefined) return false;
    const wanted = option.normalize();
    // Names from `pick` are passed with a trailing dot, and also match the fields nested under them.
    const isMatch = (name: string): boolean => (wanted.endsWith('.') ? `${name}.`.startsWith(wanted) : name === wanted);
    if (!names.some((name) => isMatch(name.normalize()))) return true;
    try {
      access.write(`options/${topic}`, option, true);
    } catch {
      // Ignore a full decoder state store, so that the reading is still stored.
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
