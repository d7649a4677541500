import { InvalidArgumentError, Option } from 'commander';
import type { PollOptions } from '../../../core/polling/settings.ts';
import { durationMs } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

function intervalOf(text: string): number {
  const ms = /^\d+ms$/.test(text) ? Number.parseInt(text, 10) : durationMs(text);
  if (Number.isNaN(ms)) throw new InvalidArgumentError('Expected a duration such as 500ms, 10s or 5m.');
  return ms;
}

export function withPolling(command: Command): Command {
  const gather = (value: string, before: string[] = []): string[] => [...before, value];
  return command
    .addOption(
      new Option('--modbus <url>', 'poll a Modbus unit: tcp://HOST:502/UNIT, rtu+tcp://… or rtu:///dev/…').conflicts(
        'poll',
      ),
    )
    .option('--map <name or file>', 'with --modbus: a shipped register map, or a YAML file')
    .option('--poll <url>', 'poll a JSON URL; it may have USER:PASSWORD@')
    .option('--header <text>', "with --poll: a request header, as 'NAME: VALUE' (repeatable)", gather)
    .option('--every <duration>', 'polling interval, 100ms to 1d (at first: 10s)', intervalOf)
    .option('--node <name>', 'the only node that polls it, or `any` (at first: any; for a serial port, this node)');
}

export function hasPollOptions({ modbus, map, poll, header, every, node }: PollOptions): boolean {
  return (modbus ?? map ?? poll ?? header ?? every ?? node) !== undefined;
}
