import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { BackupsView } from '../../../core/operations/backups.ts';

const TIMEOUT_MS = 12 * 3_600_000;
const progressSchema = z.object({ progress: z.object({ percent: z.number(), leftMs: z.number().optional() }) });
const failureSchema = z.object({ error: z.object({ code: z.string(), message: z.string(), remedy: z.string() }) });

export interface Run {
  signal: AbortSignal;
  onProgress(progress: BackupsView['progress']): void;
}

/** Makes a complete backup with these arguments of `lattice backup`, or rejects. Secrets go in `input`. */
export type WriteBackup = (
  args: string[],
  run: Run,
  input?: string,
) => Promise<{
  bytes: number;
  snapshot?: number;
  keep?: number | undefined;
  replaced?: number;
  warnings?: string[] | undefined;
}>;

export function backupCommand(meshDir: string): WriteBackup {
  return (args, run, input) => commandResult(['backup', ...args, '--data', meshDir], run, input);
}

export async function commandResult(args: string[], run: Run, input?: string) {
  const { output, ended } = spawnCommand(args, run, input);
  return JSON.parse((await Promise.all([text(output), ended]))[0]);
}

/**
 * A process of its own keeps a command's memory and CPU time away from ingestion. `ended` resolves with its warnings, or rejects with its
 * message. The error's fact `output` then also has the warnings and the command's error code. It acts for the site or for a person
 * at the console, so it neither saves nor uses a recovery key in the home folder.
 */
export function spawnCommand(args: string[], { signal, onProgress }: Run, input?: string) {
  const all = [process.argv[1] as string, ...args, '--json', '--progress', '--no-saved-key'];
  const env = { ...process.env, LATTICE_ERROR_JSON: '1' };
  const child = spawn(process.execPath, all, { env, signal, timeout: TIMEOUT_MS });
  child.stdin.on('error', () => {}).end(input);
  let errors = '';
  let failure: string | undefined;
  createInterface(child.stderr).on('line', (line) => {
    const error = tryParseJson(line, failureSchema)?.error;
    const progress = tryParseJson(line, progressSchema)?.progress;
    if (error) failure = `${error.message} ${error.remedy}`.slice(0, 2_000).trim();
    if (!progress) errors = `${errors} ${error ? `${error.code}: ${failure}` : line}`.slice(0, 2_000).trim();
    else if (!signal.aborted) onProgress({ share: progress.percent / 100, leftMs: progress.leftMs });
  });
  const ended = once(child, 'close').then(([code, killedBy]) => {
    if (code === 0) return errors;
    const output = errors || `The ${args[0]} ended with ${killedBy ?? `exit code ${code}`}.`;
    throw new LatticeError('BACKUP_FAILED', failure ?? output, { facts: { values: { output } } });
  });
  return { output: child.stdout, ended };
}
