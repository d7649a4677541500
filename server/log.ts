import { fstatSync, writeSync } from 'node:fs';
import pino, { type Logger, type LoggerOptions } from 'pino';
import { escapeControls } from '../core/command/terminal.ts';

const STDERR = 2;

/** Logs to standard error. If that is a file on a full disk, lines are dropped instead of stopping the node. */
export function createNodeLog(options: Pick<LoggerOptions, 'level' | 'base'>): Logger {
  const destination = fstatSync(STDERR).isFile() ? { write: writeIfPossible } : pino.destination(STDERR);
  return pino({ ...options, hooks: { streamWrite: escapeControls } }, destination);
}

function writeIfPossible(line: string): void {
  try {
    writeSync(STDERR, line);
  } catch {
    // Drop the line: there is nowhere else to report a failed log write.
  }
}
