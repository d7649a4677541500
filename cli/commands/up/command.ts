import { dataOption, encryptionOption, jsonOption, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { ENGINES_HELP, engineOptions } from './engine-options.ts';

/** `entry` is the script that the mesh's processes run. */
export function addUpCommand(program: Command, entry: string): void {
  engineOptions(program.command('up'))
    .description('run a complete mesh on this machine')
    .addOption(dataOption())
    .option(
      '--listen <address>',
      'accept devices and clients on this IP address or host name; 0.0.0.0 or :: for every interface (default: last used, else 127.0.0.1)',
    )
    .option(
      '--advertise <host>',
      'the address or name to give to devices, in a container or behind NAT (default: last used, else detected)',
    )
    .option('--port-base <n>', 'first port to allocate, 1 to 65000 (default: 1883, 8086, 8080 …)', whole(1, 65_000))
    .option('--brokers <n>', 'number of brokers, 1 to 8 (default: last used, else 2)', whole(1, 8))
    .option('--gateways <n>', 'number of gateways, 1 to 16 (default: last used, else 3)', whole(1, 16))
    .option(
      '--stores <n>',
      'number of stores, 1 to 8; several are sharded with replication factor 2 (default: last used, else 1)',
      whole(1, 8),
    )
    .option(
      '--force-layout',
      'allow changing the number of brokers, gateways or stores, or between Raft, etcd and ZooKeeper',
      false,
    )
    .option('--devices <n>', "number of simulated devices, 0 to 20000, besides the demo's others", whole(0, 20_000), 20)
    .option('--no-demo', 'start no simulated, replayed or local sensor devices')
    .option(
      '--keep-days <n>',
      'retention of raw readings; minute rollups are kept 2 years, hourly ones forever (default: last used, else forever)',
      whole(1, 36_500),
    )
    .addOption(encryptionOption())
    .addOption(jsonOption())
    .details(`
For real devices, use \`lattice serve\`, which can take over this data folder.
--json prints one line with addresses and credentials when ready. Warnings go to standard error.

The demo includes a simulated farm with generated history, a board, two alert rules, electricity prices and the automation
demo-cooling. They are created once, and only on a site without registered devices or rules. What you remove stays removed.

--listen opens the brokers, console, store, time service and OTA downloads. Clients need a password, and
the console, operators and staff also need TLS (see \`lattice ca export\`). The data folder remembers --listen and
--advertise until the next --listen; --listen 127.0.0.1 closes the mesh again.

Changing the number of brokers, gateways or stores is refused (exit code 4), because they may hold acknowledged
readings. With --force-layout, readings queued for a removed process or a gateway that switches brokers stay on disk
and do not reach the store.

${ENGINES_HELP}

Examples:
  $ lattice up
  $ lattice up --port-base 21000 --data /tmp/mesh --devices 1000
  $ lattice up --stores 3
  $ lattice up --store http://localhost:8428
  $ lattice up --no-demo --json`)
    .run(async (options) => (await import('./up.ts')).up({ ...options, entry }));
}
