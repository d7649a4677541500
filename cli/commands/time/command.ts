import { dataOption, meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addTimeCommands(program: Command): void {
  const time = program
    .command('time')
    .description('show, set or serve mesh time')
    .usage('[options] | <command>')
    .details(`
The default command is \`show\`; see \`lattice time show --help\`.

Examples:
  $ lattice time                                    every clock, once
  $ lattice time --watch                            refresh every second
  $ lattice time set --to reference --yes           step to the external reference`);
  meshOptions(time.command('show', { isDefault: true }))
    .description("show mesh time, its uncertainty and each gateway's clock")
    .option('--watch', 'refresh until Ctrl-C', false)
    .option('--interval-s <n>', 'refresh interval in seconds', whole(1, 3600), 1)
    .option('--iterations <n>', 'exit after N refreshes (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .details(`
BEHIND is the offset from mesh time as measured by the master, or else the remaining slew. ± is the error bound.
KIND is NONE (unsynchronised), relative (to the other gateways) or absolute (UTC).

Exit code 1 if a gateway is unreachable, unsynchronised, over its error limit, inconsistent with the others or with its
system clock, or evidently wrong; 3 if none responds. With --watch, the last refresh counts.

Examples:
  $ lattice time
  $ lattice time --watch --interval-s 5
  $ lattice time --json`)
    .run(async (options) => (await import('./show.ts')).time(options));
  meshOptions(time.command('set'))
    .description('step mesh time')
    .requiredOption('--to <time>', "reference, wall (the master's system clock) or an ISO 8601 timestamp")
    .option('--yes', 'confirm that time may go backwards', false)
    .details(`
Steps every mesh clock instead of slewing it, which can reorder timestamps. Requires --yes (otherwise exit code 4).
Recorded in the audit log. After a timestamp, mesh time ignores the system clocks until --to wall.

Examples:
  $ lattice time set --to reference --yes
  $ lattice time set --to 2030-01-31T12:00:00Z --yes`)
    .run(async (options) => (await import('./set.ts')).setTime(options));
  time
    .command('serve')
    .description('serve mesh time over NTP')
    .addOption(dataOption())
    .option('--host <address>', 'listen address', '127.0.0.1')
    .option('--port <n>', 'UDP port; the standard port 123 needs privileges', whole(0, 65_535), 1123)
    .option('--server <host:port...>', 'upstream gateways (default: from the data folder)')
    .option('--device <name>', 'device account for the gateways', 'time-server')
    .option('--password <word>', 'its password, with --server')
    .details(`
Synchronises with the gateways and runs until Ctrl-C. Responses are marked unsynchronised until the first sync. A
gateway can also serve NTP itself: see \`time.ntp\`.

Examples:
  $ lattice time serve
  $ chronyd -Q -t 5 'server 127.0.0.1 port 1123 iburst'        test without setting the clock
  $ sudo lattice time serve --host 0.0.0.0 --port 123`)
    .run(async (options) => (await import('./serve.ts')).serveTime(options));
}
