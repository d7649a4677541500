import type { Command } from 'commander';
import { dataOption, jsonOption, run, whole } from '../../../core/command/options.ts';

/* The commands about what the leader of the site does by the clock. What carries them out is loaded when one is called. */
export function addJobsCommands(program: Command): void {
  const jobs = program
    .command('jobs')
    .description('what the leader of the site does by the clock: when it ran, how it went, when it is due')
    .usage('[options] | <command>')
    .addHelpText(
      'after',
      `
Without a command it lists the jobs; see \`lattice jobs list --help\` for the options.

Examples:
  $ lattice jobs
  $ lattice jobs run rollups`,
    );
  jobs
    .command('list', { isDefault: true })
    .description('every job with its schedule, its last run and its next one')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Schedules are cron expressions in UTC, in \`jobs\` of the configuration of the gateways. The gateway that leads when a job is due runs
it; a time that passed while nobody led is made up for. Exit code 1 when the last run of a job has failed.

Examples:
  $ lattice jobs
  $ lattice jobs --json`,
    )
    .action(run(async (options) => (await load()).listJobs(options)));
  jobs
    .command('run <name>')
    .description('run a job now, and wait until it has ended')
    .option('--timeout-s <n>', 'seconds to wait for its end; it goes on all the same', whole(1, 86_400), 600)
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nExit code 1 when the run has failed.\n\nExamples:\n  $ lattice jobs run rollups\n  $ lattice jobs run ledger-verify --json',
    )
    .action(run(async (options, name) => (await load()).runJob({ ...options, name })));
}

const load = () => import('./jobs.ts');
