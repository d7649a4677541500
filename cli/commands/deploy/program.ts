import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, parse, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { escapeField } from '../../../core/base/command/terminal.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type AppFile, packApp } from '../../../core/device/apps/index.ts';
import { APP_PREFIX } from '../../../core/device/updates/index.ts';
import { ARTIFACTS, type Program, programFileSchema } from '../../../core/operations/updates.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { publishArtifact } from '../artifact/artifacts.ts';
import { collectProgram } from './collect.ts';

type Options = { data: string; key?: string };
/** Undefined for the empty program, which stops the one that runs. */
type Collected = { entry: string; files: AppFile[] } | undefined;

export const NAME_LENGTH_MAX = 64 - APP_PREFIX.length;

export const say = (text: string): void => void io().stderr.write(`${escapeField(text)}\n`);
export const warn = (text: string): void => say(`Warning: ${text}`);

/** The file's name, or its folder's for an index.ts. */
export function nameOf(file: string): string {
  const { name } = parse(file);
  const given = name === 'index' ? basename(dirname(resolve(file))) : name;
  return given.replace(/[^\w.-]+/g, '-').slice(0, NAME_LENGTH_MAX) || name;
}

async function packed<T>(program: Collected, use: (digest: string, file: string) => Promise<T> | T): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-deploy-'));
  try {
    const file = join(folder, 'program');
    return await use(await packApp(program?.entry, program?.files ?? [], file), file);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Packs, signs and uploads a program under the next version. */
export function publishProgram(options: Options, name: string, program: Collected) {
  if (program) say(`Uploading ${name}: ${program.files.length} ${program.files.length === 1 ? 'file' : 'files'}.`);
  return packed(program, (label, file) =>
    publishArtifact({ ...options, json: false, artifact: APP_PREFIX + name, file, label }),
  );
}

/** Reads the `program` of a profile in a site file. `upload` sends it, unless the site has it. Throws as `collectProgram` does. */
export async function declaredProgram(given: unknown, folder: string, options: Options) {
  const { data } = programFileSchema.safeParse(given);
  if (data === undefined) throw new LatticeError('USAGE', 'It must be a path, or `file` and `include` with paths.');
  const { file, include = [] } = typeof data === 'string' ? { file: data } : data;
  const path = resolve(folder, file);
  const collected = collectProgram(path, {
    include: include.map((one) => resolve(folder, one)),
    platforms: new Map(),
    warn,
  });
  const digest = await packed(collected, (digest) => digest);
  const program: Program = { name: nameOf(path), digest, file, ...(include.length > 0 && { include }) };
  const upload = async (): Promise<void> => {
    const all = await callSite(options, ARTIFACTS.list);
    if (all.some(({ name, label }) => name === APP_PREFIX + program.name && label === digest)) return;
    const { label } = await publishProgram(options, program.name, collected);
    if (label !== digest) throw new LatticeError('USAGE', `${file} changed while it was read. Apply again.`);
  };
  return { program, upload };
}
