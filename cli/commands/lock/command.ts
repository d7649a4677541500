import { whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { siteOptions } from '../../arguments/site-options.ts';

const load = () => import('./lock.ts');

export function addLockCommand(program: Command): void {
  siteOptions(program.command('lock <name> <command...>'))
    .description('run a command under a distributed lock')
    .usage('[options] <name> -- <command...>')
    .option('--timeout-s <n>', 'seconds to wait for the lock (default: no limit)', whole(1, 31_536_000))
    .option('--ttl-s <n>', 'lease TTL in seconds; frees the lock if this machine fails', whole(1, 3_600), 10)
    .details(`
The command receives LATTICE_LOCK_NAME and LATTICE_FENCING_TOKEN in its environment. Tokens increase with each
holder, so a resource can reject a stale holder.

Exits with the command's code, 4 if waiting timed out, or 5 if the lock was lost. On loss, the command gets SIGTERM,
then SIGKILL after 5 s; outside a terminal, so does its process group. --json writes lock events to standard error.

Examples:
  $ lattice lock backup -- ./backup.sh --full
  $ lattice lock migration --timeout-s 60 -- sh -c 'echo "token $LATTICE_FENCING_TOKEN"'`)
    .run(async (options, name, command) => (await load()).lock({ ...options, name, command }));
}
