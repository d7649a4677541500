import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addQueryCommand(program: Command): void {
  meshOptions(program.command('query'))
    .description('query live fleet-wide aggregates')
    .argument('<question...>', 'query text, preferably quoted')
    .details(`
  [top N] FUNCTION(METRIC) [by NAME, …] [where NAME = VALUE and …] [last TIME]

  p95(m) median(m) quantile(m, 0.999)    percentiles, within 0.2 %
  count(m) mean(m) sum(m) min(m) max(m)  * stands for every metric
  distinct(device) count(readings)       active devices, reading count
  last(m)                                the newest value of each device
  changes(m)                             devices whose values changed most; last 1m, 5m, 10m, 30m or 60m
  total(readings)                        all-time total; also duplicates and deadletters

NAME is site, gateway, metric or device. TIME defaults to 10m, at most 24h. Query the store for older data
or a device history. Results cover all gateways and name any that are offline.

Examples:
  $ lattice query "p95(temperature) by site last 10m"
  $ lattice query "top 5 changes(temperature) last 10m"
  $ lattice query "distinct(device) where site = home last 1h"
  $ lattice query "last(battery)" --json`)
    .run(async (options, question) => (await import('./query.ts')).query(options, question));
}
