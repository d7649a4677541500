import type { Command } from 'commander';
import { dataOption, jsonOption, run, whole } from '../../../core/command/options.ts';

/** `lattice up`; `entry` is the file that its processes are started from. What carries it out is loaded when it is called. */
export function addUpCommand(program: Command, entry: string): void {
  program
    .command('up')
    .description('run a whole mesh on this machine: brokers, gateways, store, console and devices')
    .addOption(dataOption())
    .option(
      '--listen <address>',
      'accept devices and clients on this IP address or host name; 0.0.0.0 or :: for every interface (default: as before, else 127.0.0.1)',
    )
    .option(
      '--advertise <host>',
      'the address or name to give to devices, in a container or behind NAT (default: as before, else detected)',
    )
    .option('--port-base <n>', 'count every port from here, 1 to 65000 (default: 1883, 8086, 8080 …)', whole(1, 65_000))
    .option('--brokers <n>', 'how many brokers, 1 to 8 (default: as before in the data folder, else 2)', whole(1, 8))
    .option(
      '--gateways <n>',
      'how many gateways, 1 to 16 (default: as before in the data folder, else 3)',
      whole(1, 16),
    )
    .option(
      '--stores <n>',
      'how many stores, 1 to 8: they share the data, two have each reading, each answers for all (default: as before, else 1)',
      whole(1, 8),
    )
    .option('--force-layout', 'take other numbers of brokers, gateways and stores than the data folder has', false)
    .option('--devices <n>', 'how many simulated devices, 0 to 20000, beside four replayed ones', whole(0, 20_000), 20)
    .option('--no-demo', 'without any devices: simulated, replayed, or the sensors of this machine')
    .option(
      '--keep-days <n>',
      'let readings go that are older; minutes are kept for 2 years, hours for ever (default: as before, at first for ever)',
      whole(1, 36_500),
    )
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
With --json it prints one line when ready, with the addresses and the account it made, and nothing else.
Warnings go to the standard error output.

--listen opens the brokers, console, store, time service and OTA downloads. Clients need a password; traffic is unencrypted.
The data folder remembers --listen and --advertise until the next --listen; --listen 127.0.0.1 closes the mesh again.

The numbers of brokers and gateways belong to the data folder, because readings that were acknowledged wait there: in the
buffer of a gateway for the store, and at a broker for the gateways that have their sessions with it. With other numbers
\`up\` refuses to start (exit code 4). --force-layout overrides that: what waits for a gateway or at a broker that is no
longer there, or for a gateway that goes to another broker now, stays on disk and does not reach the store.
The number of stores belongs to it too.

Examples:
  $ lattice up
  $ lattice up --listen 0.0.0.0
  $ lattice up --listen 0.0.0.0 --advertise 192.168.1.10
  $ lattice up --port-base 21000 --data /tmp/mesh --devices 1000
  $ lattice up --stores 3
  $ lattice up --no-demo --json`,
    )
    .action(run(async (options) => (await import('./up.ts')).up({ ...options, entry })));
}
