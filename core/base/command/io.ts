import { AsyncLocalStorage } from 'node:async_hooks';
import type { Readable, Writable } from 'node:stream';

/** What a command uses of its process. The environment and the working directory are always those of the real process. */
export interface CommandIo {
  readonly pid: number;
  readonly stdin: Readable & { isTTY?: boolean };
  readonly stdout: Writable & { isTTY?: boolean; columns?: number };
  readonly stderr: Writable & { isTTY?: boolean };
  exitCode?: typeof process.exitCode;
  on(signal: NodeJS.Signals, listener: () => void): unknown;
  once(signal: NodeJS.Signals, listener: () => void): unknown;
}

const current = new AsyncLocalStorage<CommandIo>();

/** The streams and signals of the running command. Several commands can run in one process, each with its own. */
export function io(): CommandIo {
  return current.getStore() ?? process;
}

/** Runs the work, and everything that it starts, with these streams and signals. */
export function withIo<T>(given: CommandIo, work: () => T): T {
  return given === io() ? work() : current.run(given, work);
}

/** Prefixes a key with the running command's pid, so that commands in one process keep separate entries in a module-level map. */
export function ownKey(name: string): string {
  return `${io().pid} ${name}`;
}

/** False for a command that runs inside another program, whose process it must not change. */
export const ownsProcess = (): boolean => io().stdout === process.stdout;

/** Prints, and waits while the reader is behind. `events.once` would add an error listener, which keeps lattice.ts from exiting on EPIPE. */
export async function printPaced(text: string): Promise<void> {
  const { stdout } = io();
  if (!stdout.write(text)) await new Promise((resolve) => stdout.once('drain', resolve));
}
