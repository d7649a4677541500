import type { Command } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';

/* The command that asks about the whole fleet. What carries it out is loaded when it is called. */
export function addQueryCommand(program: Command): void {
  program
    .command('query')
    .description('ask any gateway about the whole fleet: percentiles, counts, newest values, what changed most')
    .argument('<question...>', 'best in quotation marks')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
  [top N] FUNCTION(METRIC) [by NAME, …] [where NAME = VALUE and …] [last TIME]

  p95(m) median(m) quantile(m, 0.999)    percentiles, within 0.2 %
  count(m) mean(m) sum(m) min(m) max(m)  * stands for every metric
  distinct(device) count(readings)       how many devices were heard, and how often
  last(m)                                the newest value of each device
  changes(m)                             devices whose values changed most; last 1m, 5m, 10m, 30m or 60m
  total(readings)                        since ever; also duplicates and deadletters

NAME is site, gateway, metric or device. TIME is 10m unless said, and at most 24h; what is older, or of one device over time, the
store knows. Whichever gateway answers, it answers for all, also while others are away: it says which, and since when.

Examples:
  $ lattice query "p95(temperature) by site last 10m"
  $ lattice query "top 5 changes(temperature) last 10m"
  $ lattice query "distinct(device) where site = home last 1h"
  $ lattice query "last(battery)" --json`,
    )
    .action(run(async (options, question) => (await import('./query.ts')).query(options, question)));
}
