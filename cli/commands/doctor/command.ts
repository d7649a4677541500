import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addDoctorCommand(program: Command): void {
  meshOptions(program.command('doctor'))
    .description('probe every path and report the failing hop')
    .option('--timeout-s <n>', 'probe timeout in seconds, 1 to 600', whole(1, 600), 10)
    .details(
      '\nHops: broker, rights (ACL), link, gateway, store, dashboard query.\n\nExamples:\n  $ lattice doctor\n  $ lattice doctor --json --timeout-s 3',
    )
    .run(async (options) => (await import('../../offline/doctor/doctor.ts')).doctor(options));
}
