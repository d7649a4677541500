#!/usr/bin/env node
import { runCli } from './cli/run.ts';
import { guardTerminal } from './core/base/command/terminal.ts';
import { allowSlowLinks } from './core/net/index.ts';

guardTerminal();
allowSlowLinks();

// Exit quietly on EPIPE, as in `lattice --help | head`. A command that must finish its work adds its own listener.
process.stdout.on('error', () => {
  if (process.stdout.listenerCount('error') === 1) process.exit();
});
process.exitCode = await runCli(process.argv.with(1, import.meta.filename), process);
// What was printed has to get through a pipe; but a socket that is still closing must not keep a command that has ended.
await Promise.all(
  [process.stdout, process.stderr].map((stream) => new Promise((resolve) => stream.write('', resolve))),
);
process.exit();
