#!/usr/bin/env node
import { CommanderError } from 'commander';
import { createProgram } from './cli/program.ts';
import { overrideExits } from './core/command/options.ts';
import { guardTerminal } from './core/command/terminal.ts';
import { EXIT, errorLine, exitCodeOf } from './core/errors/index.ts';
import { allowSlowLinks } from './core/net/index.ts';

guardTerminal();
allowSlowLinks();
const program = createProgram(import.meta.filename);

// Exit quietly on EPIPE, as in `lattice --help | head`. A command that must finish its work adds its own listener.
process.stdout.on('error', () => {
  if (process.stdout.listenerCount('error') === 1) process.exit();
});
overrideExits(program);
try {
  await program.parseAsync();
} catch (error) {
  if (error instanceof CommanderError) {
    process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  } else {
    process.stderr.write(`${errorLine(error)}\n`);
    process.exitCode = exitCodeOf(error);
  }
}
// What was printed has to get through a pipe; but a socket that is still closing must not keep a command that has ended.
await Promise.all(
  [process.stdout, process.stderr].map((stream) => new Promise((resolve) => stream.write('', resolve))),
);
process.exit();
