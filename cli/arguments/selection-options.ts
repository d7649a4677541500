import type { Command } from './lattice-command.ts';

export const gather = (value: string, earlier: string[] = []): string[] => [...earlier, value];

export const TIMES_HELP = `Times are in the site's time zone unless they have an offset: 2026-03, 2026-03-29, "2026-03-29 14:30",
2026-03-29T12:30Z, today, yesterday, now, or 7d for 7 days ago. --to is not included.`;

/** The flags of a `Selection` (core/history). */
export function selectionOptions(command: Command): Command {
  return command
    .option('--device <pattern>', 'device name or * pattern; repeatable', gather)
    .option('--metric <name>', 'metric name or * pattern; repeatable', gather)
    .option('--from <time>', 'start of the time range')
    .option('--to <time>', 'end of the time range, not included');
}
