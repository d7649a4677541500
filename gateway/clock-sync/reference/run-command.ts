import { execFile } from 'node:child_process';
import { errnoOf } from '../../../core/base/errors/index.ts';

const TIMEOUT_MS = 5_000;
const OUTPUT_BYTES_MAX = 64 * 1024;

/** The command's output, or a human-readable reason for its failure. */
export type CommandOutcome = { stdout: string } | { failed: string };
export type RunCommand = (file: string, args: readonly string[]) => Promise<CommandOutcome>;

/** Runs a system command in the C locale, and kills it after 5 s. Never rejects. */
export const runCommand: RunCommand = (file, args) =>
  new Promise((resolve) => {
    const options = {
      timeout: TIMEOUT_MS,
      killSignal: 'SIGKILL' as const,
      maxBuffer: OUTPUT_BYTES_MAX,
      env: { ...process.env, LC_ALL: 'C' },
    };
    execFile(file, [...args], options, (error, stdout, stderr) => {
      if (error === null) resolve({ stdout });
      else if (errnoOf(error) === 'ENOENT') resolve({ failed: `${file} is not installed` });
      else if (error.killed === true) resolve({ failed: `${file} timed out after ${TIMEOUT_MS / 1_000} s` });
      // Not an exit status: the command could not be executed or printed too much.
      else if (errnoOf(error) !== undefined) resolve({ failed: `${file}: ${error.message}` });
      else resolve({ failed: `${file} failed: ${lastLine(stderr) || lastLine(stdout) || error.message}` });
    });
  });

function lastLine(text: string): string {
  return text.trim().split('\n').at(-1)?.trim() ?? '';
}
