import { InvalidArgumentError } from 'commander';
import { WEEKDAYS } from '../../core/protocol/alerts/alert-selection.ts';

export function daysOf(text: string): (typeof WEEKDAYS)[number][] {
  const ranges = text.split(',').flatMap((range) => range.trim().toLowerCase() || []);
  const days = ranges.flatMap((range) => {
    const [from = -1, to = from, more] = range.split('-').map((day) => (WEEKDAYS as readonly string[]).indexOf(day));
    if (from < 0 || to < 0 || more !== undefined)
      throw new InvalidArgumentError('Expected days such as mon-fri or sat,sun.');
    return [...WEEKDAYS, ...WEEKDAYS].slice(from, to + 1 + (to < from ? WEEKDAYS.length : 0));
  });
  return [...new Set(days)];
}
