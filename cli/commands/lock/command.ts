import type { Command } from 'commander';
import { run, whole } from '../../../core/command/options.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./lock.ts');

export function addLockCommand(program: Command): void {
  siteOptions(program.command('lock <name> <command...>'))
    .description('hold a lock of the site while a command runs')
    .usage('[options] <name> -- <command...>')
    .option('--timeout-s <n>', 'seconds to wait for the lock (default: as long as it takes)', whole(1, 31_536_000))
    .option('--ttl-s <n>', 'seconds until others get the lock when this machine dies', whole(1, 3_600), 10)
    .addHelpText(
      'after',
      `
The command finds LATTICE_LOCK_NAME and LATTICE_FENCING_TOKEN in its environment. The token is greater than that of every
earlier holder: a resource that refuses smaller ones is safe from a holder that stood still and does not know that its time is over.

Ends with the exit code of the command; with 4 when somebody else held the lock for too long, and with 5 when it was lost while the
command ran: then that was told to end by SIGTERM, and by SIGKILL after 5 s, and so was all that it had started unless this is a terminal. With --json, what becomes of the lock is told on the standard error output.

Examples:
  $ lattice lock backup -- ./backup.sh --full
  $ lattice lock migration --timeout-s 60 -- sh -c 'echo "token $LATTICE_FENCING_TOKEN"'`,
    )
    .action(run(async (options, name, command) => (await load()).lock({ ...options, name, command })));
}
