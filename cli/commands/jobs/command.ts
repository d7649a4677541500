import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addJobsCommands(program: Command): void {
  const jobs = program
    .command('jobs')
    .description('list and run scheduled jobs')
    .usage('[options] | <command>')
    .details(`
The default command is \`list\`; see \`lattice jobs list --help\`.

Examples:
  $ lattice jobs
  $ lattice jobs run rollups`);
  meshOptions(jobs.command('list', { isDefault: true }))
    .description('list jobs with their schedule, last run, next run and progress')
    .details(`
Schedules are cron expressions in UTC, under \`jobs\` in the gateway configuration. The leader runs them and catches
up on missed runs. Exit code 1 if any job's last run failed.

As in crontab, a job with both a day of month and a weekday runs when either matches. Unlike crontab, a sixth field
in front gives seconds, and @reboot and impossible dates are refused.

Examples:
  $ lattice jobs
  $ lattice jobs --json`)
    .run(async (options) => (await load()).listJobs(options));
  meshOptions(jobs.command('run <name>'))
    .description('run a job and wait for it to finish')
    .option('--wait', 'if the job is already running, wait for that run and then start another')
    .option('--timeout-s <n>', 'seconds to wait; the job continues after a timeout', whole(1, 86_400), 600)
    .details(
      '\nExit code 1 when the run has failed.\n\nExamples:\n  $ lattice jobs run rollups\n  $ lattice jobs run consumption --wait\n  $ lattice jobs run ledger-verify --json',
    )
    .run(async (options, name) => (await load()).runJob({ ...options, name }));
}

const load = () => import('./jobs.ts');
