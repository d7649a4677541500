import { type Command, Option } from 'commander';
import { connectionOptions, dataOption, jsonOption, run, whole } from '../../../core/command/options.ts';
import { addDeviceAccountCommands } from './account-commands.ts';
import type { Entered } from './lock-out.ts';

/** The commands about one device. What carries them out is loaded when one is called. */
export function addDeviceCommands(program: Command, entered: Entered): void {
  const device = program.command('device').description('add, inspect, call and remove devices');
  addDeviceAccountCommands(device, entered);
  connectionOptions(device.command('call <device> <method> [arguments]'))
    .description('have a device carry out a method, once, and print its answer')
    .option('--site <name>', 'site of the device (default: that of the data folder)')
    .option('--timeout-s <n>', 'seconds that it may take, 1 to 600', whole(1, 600), 10)
    .option('--id <text>', 'ask again for what was asked before (default: something new)')
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
The arguments are a JSON object. Methods of our own devices, as far as each has them; \`identify\` tells:
  ping                                   whether it hears
  identify                               what it is, and its methods
  read                                   its values now
  logs      {"lines":20}                 its last lines of log
  gpio      {"output":"fan","value":1}   sets an output; with "pulseMs":500 back after that
  reboot                                 starts the machine anew

A call is asked again each second until it is answered, and carried out once. Where the answer got lost, ask with the --id that the message
names: it is kept, across a restart of the device too. Operators may call; whoever may read the mesh can see the answers.

Exit codes: 2 no such method or wrong arguments, 3 unknown, offline or too late, 1 it failed there.

Examples:
  $ lattice device call this-machine ping
  $ lattice device call pi gpio '{"output":"fan","value":1}' --timeout-s 30
  $ lattice device call pi logs '{"lines":20}' --json`,
    )
    .action(
      run(async (options, name, method, params) => {
        const { deviceCall } = await import('./call.ts');
        return deviceCall({ ...options, device: name, method, params });
      }),
    );

  device
    .command('lock-out <device>')
    .description('end the connections of a lost device, and refuse the passwords that it has')
    .option('--site <name>', 'site of the device (default: that of the data folder)')
    .option(
      '--issued-since <second>',
      'but for passwords of cards that were written in this second (since 1970) or later',
      whole(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(new Option('--undo', 'let it in again with them').default(false).conflicts('issuedSince'))
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Each broker does so as soon as it hears of it, also one that is away now. It is entered in the ledger (\`lattice audit list\`).
The device comes back with a card that \`lattice flash\` writes from now on, or after --undo.

Examples:
  $ lattice device lock-out kitchen
  $ lattice device lock-out kitchen --undo`,
    )
    .action(
      run(async (options, name) => {
        const { deviceLockOut } = await import('./lock-out.ts');
        return deviceLockOut(name, options, entered);
      }),
    );
}
