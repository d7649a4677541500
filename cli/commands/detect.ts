import { dataOption } from '../arguments/common-options.ts';
import { fileOptions } from '../arguments/file-options.ts';
import type { Command } from '../arguments/lattice-command.ts';

export function addDetectCommand(program: Command): void {
  fileOptions(program.command('detect'))
    .addOption(dataOption())
    .description('run anomaly detection on recorded readings')
    .argument('[file]', 'CSV, or the output of `lattice sub` or `lattice sim --dry-run` (default: standard input)')
    .details(`
Invalid lines are skipped with a warning; exit code 2 if none is usable. No mesh has to run: --data only supplies
the site's time zone and input rules.

For a running mesh's alerts: lattice sub 'mesh/v1/+/+/alert'

Examples:
  $ lattice detect history.csv
  $ lattice sim device-sim/scenarios/motes.yaml --dry-run --duration-s 2207 --truth truth.ndjson |
      lattice detect > alerts.ndjson
  $ lattice sim score truth.ndjson alerts.ndjson`)
    .run(async (options, file) => (await import('../offline/dry-runs/detect.ts')).detect(file, options));
}
