import { Option } from 'commander';
import { connectionOptions, jsonOption, meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { addSwitchCommand } from '../automation/command.ts';
import { addDeviceAccountCommands } from './account-commands.ts';
import { isBulk, withSelector } from './bulk-options.ts';
import { addDeviceMoveCommands } from './move-commands.ts';

export function addDeviceCommands(program: Command): void {
  const device = program.command('device').description('add, inspect, call and remove devices');
  addDeviceAccountCommands(device);
  addDeviceMoveCommands(device);
  addSwitchCommand(device);
  connectionOptions(device.command('call <device> <method> [arguments]'))
    .description('call a method on a device (RPC) and print the result')
    .option('--site <name>', 'site of the device (default: from the data folder)')
    .option('--timeout-s <n>', 'timeout in seconds, 1 to 600', whole(1, 600), 10)
    .option('--id <text>', 'idempotency key, to retry an earlier call (default: random)')
    .addOption(jsonOption())
    .details(`
Arguments are a JSON object. Built-in methods, where supported:
  ping                             check connectivity
  identify                         describe the device and list its methods
  read                             return current values
  logs {"lines":20}                return recent log lines
  gpio {"output":"fan","value":1}  set an output; "pulseMs":500 reverts it after 500 ms, and "leaseMs" does so without waiting
  reboot                           reboot the machine

A call is retried every second and executed at most once. If the response is lost, retry with the --id from the
error message; results survive a device restart. Only operators can call, or see calls.

Exit codes: 1 method failed, 2 invalid method or arguments, 3 device unknown, offline or timed out.

Examples:
  $ lattice device call this-machine ping
  $ lattice device call pi gpio '{"output":"fan","value":1}' --timeout-s 30
  $ lattice device call pi logs '{"lines":20}' --json`)
    .run(async (options, name, method, params) => {
      const { deviceCall } = await import('./call.ts');
      return deviceCall({ ...options, device: name, method, params });
    });

  meshOptions(device.command('logs <device>'))
    .description("print the log of a Pi's shim and program")
    .option('-f, --follow', 'keep printing new lines until Ctrl-C')
    .option('-n, --lines <n>', 'how many recent lines to print, 1 to 200 (default: 50)', whole(1, 200))
    .details(`
The Pi keeps its last 200 lines in memory. Only operators can read them. --json prints one object per line.

Examples:
  $ lattice device logs gh-1
  $ lattice device logs gh-1 --follow --lines 10`)
    .run(async (options, name) => (await import('./logs.ts')).deviceLogs(name, options));

  withSelector(meshOptions(device.command('lock-out [device]')))
    .description('disconnect a lost device and block its passwords')
    .option('--site <name>', 'site of the device (default: from the data folder)')
    .option(
      '--issued-since <second>',
      'still accept passwords issued at or after this Unix time',
      whole(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(new Option('--undo', 'lift the lock-out').default(false).conflicts('issuedSince'))
    .details(`
Offline brokers apply the lock-out when they reconnect. To restore access, write a new card with \`lattice flash\` or
use --undo. Recorded in the audit log. With a pattern or --where, it shows the count, and asks first.

Examples:
  $ lattice device lock-out kitchen
  $ lattice device lock-out kitchen --undo
  $ lattice device lock-out --where 'location=Store 07'`)
    .run(async (options, name) => {
      if (isBulk(name, options)) return (await import('./bulk-access.ts')).lockOutMatching(name, options);
      const { deviceLockOut } = await import('../../offline/accounts/lock-out.ts');
      return deviceLockOut(name, options);
    });
}
