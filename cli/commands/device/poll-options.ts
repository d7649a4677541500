import { Option } from 'commander';
import type { PollOptions } from '../../../core/inputs/polling/settings.ts';
import { durationOf } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const gather = (value: string, before: string[] = []): string[] => [...before, value];
const list = (text: string, before: string[] = []): string[] => [
  ...before,
  ...text.split(',').map((part) => part.trim()),
];

/** The options for a Pi, which also takes --modbus, --map and --every. */
export function withSetup(command: Command): Command {
  return command
    .option('--sensors <list>', 'Pi: add sensors or buses, such as bme280,dht22@17,spi; none removes the others', list)
    .option('--serial <port>', 'Pi: read lines from [NAME=]PORT[@BAUD]', gather)
    .option('--command <line>', 'Pi: run [NAME=]COMMAND at an interval (at first: 1m) and read its output', gather)
    .option('--columns <list>', 'Pi: metric names for rows of bare values from --serial or --command', list)
    .option('--gpio-input <line>', 'Pi: report NAME=GPIO[,active-low][,pull-up|pull-down]', gather)
    .option('--gpio-output <line>', 'Pi: let operators switch NAME=GPIO[,active-low]', gather)
    .option('--remove <list>', 'Pi: remove these sensors, inputs and outputs', list)
    .option('--inputs', 'Pi: list its sensors, inputs and outputs')
    .option('--reboot', 'Pi: reboot it if its sensors need that')
    .option('--key <file>', 'Pi: private signing key (default: derived from the site key)');
}

export function withPolling(command: Command): Command {
  return command
    .addOption(
      new Option('--modbus <url>', 'poll a Modbus unit: tcp://HOST:502/UNIT, rtu+tcp://… or rtu:///dev/…').conflicts(
        'poll',
      ),
    )
    .option('--map <name or file>', 'with --modbus: a shipped register map, or a YAML file')
    .option('--poll <url>', 'poll a JSON URL; it may have USER:PASSWORD@')
    .option('--header <text>', "with --poll: a request header, as 'NAME: VALUE' (repeatable)", gather)
    .option('--every <duration>', 'polling interval, 100ms to 1d (at first: 10s)', durationOf)
    .option('--node <name>', 'the only node that polls it, or `any` (at first: any; for a serial port, this node)');
}

export function hasPollOptions({ modbus, map, poll, header, every, node }: PollOptions): boolean {
  return (modbus ?? map ?? poll ?? header ?? every ?? node) !== undefined;
}
