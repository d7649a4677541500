import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const EXAMPLES = `
Examples:
  $ sudo lattice service install
  $ sudo lattice service install --data /var/lib/lattice --user lattice --listen 0.0.0.0
  $ lattice service install --dry-run
  $ sudo lattice service uninstall`;
const UNIT_FILE = '/etc/systemd/system/lattice.service';

/** `entry` is the script that the service runs. */
export function addServiceCommands(program: Command, entry: string): void {
  const service = program.command('service').description('run this node as a systemd service').details(EXAMPLES);
  meshOptions(service.command('install'))
    .description('write a hardened systemd unit for `lattice serve`')
    .option('--user <name>', "system user to run as (default: the data folder's owner, else you, unless that is root)")
    .option('--site <name>', "passed to `lattice serve` (default: the data folder's)")
    .option('--listen <address>', 'passed to `lattice serve` (default: last used)')
    .option('--port-base <n>', 'passed to `lattice serve`, 1024 to 65000 (default: last used)', whole(1_024, 65_000))
    .option('--config <file>', 'settings file (default: settings.yaml in the data folder)')
    .option(
      '--encryption-key-file <file>',
      'encrypt the data folder with this key, which systemd passes as a credential (default: last used)',
    )
    .option('--serial', 'let the service open serial ports, for Modbus RTU')
    .option('--output <file>', 'unit file to write', UNIT_FILE)
    .option('--force', 'replace files with other content', false)
    .option('--dry-run', 'print the files and change nothing', false)
    .details(`
Creates the data folder if needed, and prints the commands that start the service. To join a site or choose roles, run
\`lattice serve\` once beforehand; the data folder remembers both. Install again after moving Lattice or Node.js.
If the site has a floating address, it also writes a unit, a configuration and a health check for keepalived.
${EXAMPLES}`)
    .run(async (options) => (await import('./install.ts')).installService({ ...options, entry }));
  service
    .command('uninstall')
    .description('remove the files that `service install` wrote; the data folder stays')
    .option('--output <file>', 'unit file to remove', UNIT_FILE)
    .option('--json', 'print JSON', false)
    .details(EXAMPLES)
    .run(async (options) => (await import('./files.ts')).uninstallService(options));
}
