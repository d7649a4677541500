import { AsyncLocalStorage } from 'node:async_hooks';

/** What a command uses of its process. The environment and the working directory are always those of the real process. */
export interface CommandIo {
  readonly pid: number;
  readonly stdin: NodeJS.ReadableStream & { isTTY?: boolean };
  readonly stdout: NodeJS.WritableStream & { isTTY?: boolean; columns?: number };
  readonly stderr: NodeJS.WritableStream & { isTTY?: boolean };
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
