import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { CommandConfig } from '../../core/device/setup/inputs-config.ts';
import { columnsOfHeader, excerptOf, type NormalReading, READING_LIMITS, valuesOf } from '../../core/protocol/index.ts';
import { textOf } from '../socket/line-splitter.ts';
import { readingsOf } from '../socket/parse-input.ts';
import type { Input } from './input.ts';

const OUTPUT_BYTES_MAX = READING_LIMITS.payloadBytesMax;
const STDERR_LENGTH_MAX = 1_024;
const RETRIES_MAX = 2;
/** A DHT22, which scripts often read, needs this pause. */
const RETRY_MS = 2_000;

/** Runs the command at its interval until the signal aborts. One that has worked is retried before it counts as failed. */
export async function repeatCommand(input: Input, config: CommandConfig, signal: AbortSignal): Promise<void> {
  const { clock } = input.deps;
  let retries = 0;
  while (!signal.aborted) {
    const dueMs = clock.monotonicMs() + config.intervalMs;
    const mayRetry = input.isOk && retries < RETRIES_MAX;
    const isRetried = !(await runCommand(input, config, signal, mayRetry)) && mayRetry;
    retries = isRetried ? retries + 1 : 0;
    await delay(clock, Math.max(0, Math.min(dueMs - clock.monotonicMs(), isRetried ? RETRY_MS : Infinity)), signal);
  }
}

/** Runs the command once, and resolves with whether it gave a reading. With `mayRetry`, a failure is not reported. */
export async function runCommand(
  input: Input,
  config: CommandConfig,
  signal: AbortSignal,
  mayRetry = false,
): Promise<boolean> {
  // A service starts in the read-only root folder, where libraries such as lgpio cannot create their files.
  const cwd =
    process.cwd() === '/' ? await mkdtemp(join(tmpdir(), 'lattice-command-')).catch(() => undefined) : undefined;
  const { output, ended } = execute(config, cwd, input.deps.clock, signal);
  try {
    await Promise.all(parse(await output, input, config).map((reading) => input.take(reading)));
    return true;
  } catch (error) {
    if (!signal.aborted && !mayRetry) await input.fail(messageOf(error), (error as Error).cause);
    return false;
  } finally {
    // A process that is stuck in a driver survives SIGKILL, and must not get company.
    if (!signal.aborted) await ended;
    if (cwd !== undefined) await rm(cwd, { recursive: true, force: true }).catch(() => {});
  }
}

function execute({ run, timeoutMs }: CommandConfig, cwd: string | undefined, clock: Clock, signal: AbortSignal) {
  const [program = '', ...args] = typeof run === 'string' ? ['/bin/sh', '-c', run] : run;
  const ended = Promise.withResolvers<void>();
  const output = new Promise<string>((resolve, reject) => {
    // The shim's Node.js may be the only one on the machine.
    const PATH = [process.env['PATH'] ?? '/usr/local/bin:/usr/bin:/bin', dirname(process.execPath)].join(delimiter);
    // Without systemd's socket, the command cannot feed the watchdog in the shim's name.
    const env = { ...process.env, PATH, NOTIFY_SOCKET: undefined };
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true, env, cwd });
    const chunks: Buffer[] = [];
    let [bytes, complaint, hasExited] = [0, '', false];
    const killGroup = (): void => {
      try {
        if (child.pid !== undefined && !hasExited) process.kill(-child.pid, 'SIGKILL');
      } catch {
        // The group has ended.
      }
    };
    const abort = (problem: string): void => {
      reject(new Error(`The command ${problem}.`));
      killGroup();
      child.stdout.destroy();
      child.stderr.destroy();
    };
    const stop = (): void => abort('was stopped');
    const timeout = clock.setTimer(timeoutMs, () => abort(`was killed after ${timeoutMs / 1_000} s`));
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    child.on('error', (error) => reject(new Error(`The command cannot start: ${messageOf(error)}.`)));
    child.on('exit', () => {
      // Ends what it left in the background, which would pile up and hold the output open.
      killGroup();
      hasExited = true;
    });
    child.on('close', (code, killedBy) => {
      timeout.cancel();
      signal.removeEventListener('abort', stop);
      ended.resolve();
      if (code === 0) resolve(textOf(Buffer.concat(chunks)));
      else reject(new Error(`The command ended with ${killedBy ?? `exit code ${code}`}.`, { cause: complaint.trim() }));
    });
    child.stdout.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= OUTPUT_BYTES_MAX) chunks.push(chunk);
      else abort(`printed more than ${OUTPUT_BYTES_MAX} bytes`);
    });
    child.stderr.on('data', (text) => {
      complaint = (complaint + text).slice(-STDERR_LENGTH_MAX);
    });
  });
  return { output, ended: ended.promise };
}

/** Reads one JSON document, or else each line. Throws if there is no reading, or a metric has two values for one time. */
function parse(output: string, input: Input, config: CommandConfig): NormalReading[] {
  let { columns } = config;
  const isDocument = /^(?:\{|\[\s*[{\d]).*[}\]]$/s.test(output);
  const lines = (isDocument ? [output] : output.split(/[\r\n]/)).map((line) => line.trim());
  const refusals: string[] = [];
  const readings = lines.flatMap((line) => {
    const header = columnsOfHeader(line, columns);
    columns = header ?? columns;
    try {
      return header !== undefined || /^(?:#|$)/.test(line)
        ? []
        : readingsOf(line, input.deps.latestMs(), { columns, name: input.name });
    } catch (error) {
      refusals.push(messageOf(error));
      return [];
    }
  });
  if (readings.length === 0) throw new Error(refusals.at(-1) ?? 'The command printed nothing.');
  for (const refusal of refusals) input.skip(refusal);
  const seen = new Set<string>();
  for (const reading of readings) {
    for (const name of Object.keys(valuesOf(reading))) {
      const key = `${reading.tsMs} ${name}`;
      if (seen.has(key))
        throw new Error(`The command printed several values for ${excerptOf(name)}; give each a name.`);
      seen.add(key);
    }
  }
  return readings;
}
