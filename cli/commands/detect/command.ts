import type { Command } from 'commander';
import { run } from '../../../core/command/options.ts';

/* The command that looks for what is unusual in recorded readings. What carries it out is loaded when it is called. */
export function addDetectCommand(program: Command): void {
  program
    .command('detect')
    .description('run anomaly detection on recorded readings')
    .argument('[file]', 'NDJSON of `lattice sub --json` or `lattice sim --dry-run` (default: standard input)')
    .addHelpText(
      'after',
      `
For a running mesh's alerts: lattice sub 'mesh/v1/+/+/alert'

Examples:
  $ lattice sim device-sim/scenarios/motes.yaml --dry-run --duration-s 2207 --truth truth.ndjson |
      lattice detect > alerts.ndjson
  $ lattice sim score truth.ndjson alerts.ndjson`,
    )
    .action(run(async (_options, file) => (await import('./detect.ts')).detect(file)));
}
