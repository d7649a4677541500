import type { Command as Commander } from 'commander';
import { io } from '../../core/base/command/io.ts';
import { pasteableText } from '../../core/base/command/pasteable-command.ts';
import type { Command } from '../arguments/lattice-command.ts';

/** Must fit a terminal of 80 by 24, with the next prompt. */
const OVERVIEW = `Usage: lattice [options] [command]

An IoT sensor mesh: MQTT brokers, gateways, a time-series store and a console.

Try the mesh:
  up          start the demo, with simulated devices
  sim         run a fleet of simulated devices
  flash       write an SD card that makes a Raspberry Pi a sensor
  grafana     set up Grafana with a data source and dashboards
  sub         subscribe over MQTT, and print readings as they arrive
  chaos       break a throwaway mesh, and watch it recover

Run a site:
  serve       run Lattice on this machine, for real devices
  status      check health and delivery
  device      add, inspect and remove devices
  alert       notify people about thresholds and silent devices
  automation  switch devices on readings and schedules
  backup      back up a running site into one file

More help:
  lattice help COMMAND  the options and examples of a command
  lattice help --all    every command, global option and exit code
`;

const DETAILS = `
Examples:
  $ lattice serve               run this machine as a node
  $ lattice up                  try a demo mesh on this machine
  $ lattice device add kitchen  create MQTT credentials for a device
  $ lattice sub                 stream readings
  $ lattice status              check health and delivery
  $ lattice doctor              find where readings get stuck
  $ lattice trace kitchen       follow a device's next message

Exit codes: 0 success, 1 failure, 2 usage error, 3 unreachable or login failed,
4 refused for safety or lock held, 5 lock lost or card partly written, 6 the site differs from its file.`;

/**
 * Adds `lattice help`, and shortens the program's own help to the overview. The other commands are not marked as hidden,
 * because Commander would then omit them from completion and typo suggestions.
 */
export function addHelpCommand(program: Command): void {
  const fullHelp = program.helpInformation.bind(program);
  program.helpInformation = (): string => OVERVIEW;
  program
    .command('help [command...]')
    .description('show the help of a command')
    .option('--all', 'list every command')
    // `help` may be put in front of a whole command line.
    .allowUnknownOption()
    .action((words: string[], { all }: { all?: true }) => {
      const command = commandAt(program, words);
      if (command === program && /^[^-]/.test(words[0] ?? '')) program.error(`error: unknown command '${words[0]}'`);
      if (command === program && all) io().stdout.write(pasteableText(`${fullHelp()}${DETAILS}\n`));
      else command.outputHelp();
    });
}

/** The deepest command that the leading words name. */
function commandAt(parent: Commander, [word = '', ...rest]: string[]): Commander {
  const child = parent.commands.find((command) => [command.name(), ...command.aliases()].includes(word));
  return child === undefined ? parent : commandAt(child, rest);
}
