import { editObject } from './json.ts';

/** 0.7.0 stored a rule's `yields` beside the rule, in the broker's retained messages. */
export function migrateRule(saved: unknown): unknown {
  if (!(saved instanceof Object && 'yields' in saved)) return saved;
  return editObject(saved, (copy) => {
    if (copy.yields) copy.rule.yields = copy.yields;
    delete copy.yields;
  });
}

/** The same for the journal ranges in which a broker's rules were in force. */
export const migrateSpans = (saved: unknown): unknown => (Array.isArray(saved) ? saved.map(migrateRule) : saved);
