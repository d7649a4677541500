import { fieldName, textField } from '../../../protocol/index.ts';
import type { FileReport } from '../report.ts';
import type { ValueColumn } from './value-column.ts';

const RESERVED = new Set(['ts', 'seq', 'boot', 'tq', 'time', 'site', 'device', '_field', '_measurement']);

/**
 * Assigns each usable column a unique field name, and records it in the report. A known quantity gets its name from the metric
 * table, and any other column its heading. Throws FILE_INVALID if a rename collides with another column.
 */
export function fieldNames(all: readonly ValueColumn[], report: FileReport): Map<ValueColumn, string> {
  const usable = all.filter(({ label, type, choice }) => {
    const skip = (reason: string): void => report.warn(`skipped column "${label}": ${reason}`);
    if (RESERVED.has(choice.name ?? label)) return skip('the name is reserved');
    return type === 'empty' ? skip('it has no values') : true;
  });
  const names = new Map(usable.map((column) => [column, '']));
  // Name the user's renames first, then exact metric names, so that `temperature` does not lose its name to a synonym.
  const rank = ({ choice, isExact }: ValueColumn): number => (choice.name === undefined ? Number(!isExact) : -1);
  for (const column of usable.toSorted((a, b) => rank(a) - rank(b))) {
    const { label, quantity, choice, type } = column;
    // Handle a `_text` suffix: the store appends it to text fields itself, and a numeric field must not collide with those.
    const typed = (choice.name ?? label).replace(/(?<=.)_text$/, type === 'text' ? '' : '_text_value');
    const isShared = all.some((other) => other !== column && other.quantity?.metric === quantity?.metric);
    const metric = quantity?.sensor && isShared ? `${quantity.sensor}.${quantity.metric}` : quantity?.metric;
    const wanted = fieldName(choice.name !== undefined ? typed : (metric ?? typed));
    const kept = all.filter((other) => other.label !== label && other.choice.name === undefined);
    const taken = new Set([...names.values(), ...kept.map((other) => other.label)]);
    if (choice.name !== undefined && taken.has(wanted))
      throw report.error(`"${label}" cannot be renamed to ${wanted}, which another column has`);
    let name = wanted;
    for (let number = 2; taken.has(name); number++) name = fieldName(`${wanted}_${number}`);
    if (name !== wanted) report.warn(`column "${label}" was named ${name}, because ${wanted} is taken`);
    names.set(column, name);
  }
  for (const [{ label, type, unit }, name] of names)
    report.mapping.push({ from: label, to: type === 'text' ? textField(name) : name, ...(unit && { unit }) });
  return names;
}
