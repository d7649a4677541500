import { InvalidArgumentError } from 'commander';
import { meshOptions, whole } from '../../arguments/common-options.ts';
import { durationMs } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const COUNT_MAX = 50;
const TIMEOUT_MS_MAX = 86_400_000;

function timeout(text: string): string {
  const ms = durationMs(text);
  if (ms >= 1_000 && ms <= TIMEOUT_MS_MAX) return /\d$/.test(text) ? `${text}s` : text;
  throw new InvalidArgumentError('It must be a duration from 1s to 1d, such as 30s or 10m.');
}

export function addTraceCommand(program: Command): void {
  meshOptions(program.command('trace'))
    .description("follow a device's next messages and report where one stops")
    .argument('<device>', 'device or account name')
    .option('--count <n>', `messages to follow, 1 to ${COUNT_MAX}`, whole(1, COUNT_MAX), 1)
    .option('--timeout <duration>', 'time to wait for all of them, such as 30s or 10m', timeout, '2m')
    .details(`
Hops: broker, link, gateway, decoder, buffer, store. A refused login counts as a message; a valid message without a
reading does not. Exits with 0 if every message was stored, and with 1 if one stopped, still waits or never came.

Examples:
  $ lattice trace kitchen
  $ lattice trace plug --count 3 --timeout 10m
  $ lattice trace zigbee.lamp       a device behind the account "zigbee"
  $ lattice trace kitchen --json    one JSON object per line`)
    .run(async (options, device) => (await import('./trace.ts')).trace({ ...options, device }));
}
