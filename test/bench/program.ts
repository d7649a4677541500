import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { messageOf } from '../../core/base/errors/index.ts';

/* Shared benchmark scaffolding: option parsing, usage errors and cleanup. */
const EXIT_USAGE = 2;
/** The shell's exit code for SIGINT. */
const EXIT_INTERRUPTED = 130;

export const FLAG = { type: 'boolean', default: false } as const;
export const TEXT = { type: 'string' } as const;
export const TEXTS = { type: 'string', multiple: true } as const;
const COMMON = { json: FLAG, help: FLAG } as const;

type Options = NonNullable<ParseArgsConfig['options']>;
type Values<T extends Options> = ReturnType<typeof parseArgs<{ options: T & typeof COMMON }>>['values'];

/** Parses `own` options plus --json and --help. Exits after --help or on an unknown option. */
export function readOptions<const T extends Options>(help: string, own: T): Values<T> {
  let values: Values<T>;
  try {
    ({ values } = parseArgs({ options: { ...own, ...COMMON } }) as { values: Values<T> });
  } catch (error) {
    return refuse(`${messageOf(error).replace(/\.$/, '')}. See --help.`);
  }
  if ((values as { help: boolean }).help) {
    process.stdout.write(`${help}\n`);
    process.exit();
  }
  return values;
}

/** The value of --name, or the default. */
export function wholeNumber(name: string, text: string | undefined, usual: number): number {
  if (text === undefined) return usual;
  return /^[1-9]\d*$/.test(text) ? Number(text) : refuse(`--${name} takes a whole number, 1 or more.`);
}

/** Rejects an unknown --case. */
export function checkCases(chosen: readonly string[] | undefined, known: readonly string[]): void {
  const unknown = chosen?.find((name) => !known.includes(name));
  if (unknown !== undefined) refuse(`There is no case "${unknown}". See --help.`);
}

/** Exits with a usage error. Child processes are killed on exit. */
export function refuse(reason: string): never {
  process.stderr.write(`${reason}\n`);
  process.exit(EXIT_USAGE);
}

/** Runs the benchmark in a temporary folder under `parent`, then exits. The folder is removed however the run ends. */
export async function runIn(parent: string, name: string, measure: (folder: string) => Promise<void>): Promise<void> {
  try {
    const folder = await mkdtemp(join(parent, `lattice-${name}-`));
    // Retry, because a just-killed server may still be creating a file.
    process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
    // Not `once`: the terminal and npm often both send the signal, and the second would interrupt the cleanup.
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(EXIT_INTERRUPTED));
    await measure(folder);
  } catch (error) {
    refuse(`It could not be finished: ${messageOf(error)}`);
  }
  // Exit explicitly: this kills the children, and a socket that never closes can make Node spin forever.
  process.exit();
}
