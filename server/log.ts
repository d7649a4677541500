import { fstatSync, writeSync } from 'node:fs';
import pino, { type DestinationStream, type Logger, type LoggerOptions } from 'pino';
import { io } from '../core/base/command/io.ts';
import { escapeControls } from '../core/base/command/terminal.ts';

const STDERR = 2;

/** Logs to standard error. If that is a file on a full disk, lines are dropped instead of stopping the node. */
export function createNodeLog(options: Pick<LoggerOptions, 'level' | 'base'>): Logger {
  return pino({ ...options, hooks: { streamWrite: escapeControls } }, destination());
}

function destination(): DestinationStream {
  if (io() !== process) return io().stderr;
  return fstatSync(STDERR).isFile() ? { write: writeIfPossible } : pino.destination(STDERR);
}

function writeIfPossible(line: string): void {
  try {
    writeSync(STDERR, line);
  } catch {
    // Drop the line: there is nowhere else to report a failed log write.
  }
}
