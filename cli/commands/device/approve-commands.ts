import { Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addDeviceApproveCommands(device: Command): void {
  meshOptions(device.command('waiting'))
    .description('list the Pis from a fleet image that wait for approval')
    .details('\nExample:\n  $ lattice device waiting')
    .run(async (options) => (await import('./approve.ts')).listWaiting(options));
  meshOptions(device.command('approve [pi]'))
    .description('give a waiting Pi its login, name and location')
    .option('--name <name>', 'device name (default: pi-SERIAL)')
    .option('--label <text>', 'display name')
    .option('--location <text>', "location (default: the fleet's)")
    .option('--replace', 'revoke the login of the device that has this serial number', false)
    .addOption(new Option('--all', 'approve every waiting Pi').default(false).conflicts(['name', 'label', 'replace']))
    .option('--fleet <name>', 'with --all: only the Pis of this fleet')
    .details(`
Give the Pi's name, serial number or id, as \`lattice device waiting\` lists them. --all skips a Pi whose serial number
a device or another waiting Pi has, and then exits with code 1.

Examples:
  $ lattice device approve pi-10000000a3c91f2e --name gh-1 --label 'Tomatoes' --location Greenhouse
  $ lattice device approve --all --fleet greenhouse`)
    .run(async (options, pi) => (await import('./approve.ts')).approve(pi, options));
  meshOptions(device.command('reject <pi>'))
    .description('refuse a waiting Pi')
    .details('\nExample:\n  $ lattice device reject pi-10000000a3c91f2e')
    .run(async (options, pi) => (await import('./approve.ts')).reject(pi, options));
}
