import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import type { BackupsView } from '../../../core/operations/backups.ts';

const TIMEOUT_MS = 12 * 3_600_000;
const progressSchema = z.object({ progress: z.object({ percent: z.number(), leftMs: z.number().optional() }) });

export interface Run {
  signal: AbortSignal;
  onProgress(progress: BackupsView['progress']): void;
}

/** Makes a complete backup with these arguments of `lattice backup`, or rejects. Secrets go in `input`. */
export type WriteBackup = (args: string[], run: Run, input?: string) => Promise<{ bytes: number; warnings?: string[] }>;

/** Runs `lattice backup` in a process of its own, which keeps its memory and CPU time away from ingestion. */
export function backupCommand(meshDir: string): WriteBackup {
  return async (args, { signal, onProgress }, input) => {
    const all = [process.argv[1] as string, 'backup', ...args, '--json', '--progress', '--data', meshDir];
    const child = spawn(process.execPath, all, { signal, timeout: TIMEOUT_MS });
    const closed = once(child, 'close');
    child.stdin.on('error', () => {}).end(input);
    let errors = '';
    createInterface(child.stderr).on('line', (line) => {
      const progress = tryParseJson(line, progressSchema)?.progress;
      if (progress) onProgress({ share: progress.percent / 100, leftMs: progress.leftMs });
      else errors = `${errors} ${line}`.slice(0, 2_000);
    });
    const [output, [code, killedBy]] = await Promise.all([text(child.stdout), closed]);
    if (code === 0) return JSON.parse(output);
    throw new LatticeError(
      'BACKUP_FAILED',
      errors.trim() || `The backup ended with ${killedBy ?? `exit code ${code}`}.`,
    );
  };
}
