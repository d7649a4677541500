/* A program's archive is the gzip of one JSON line, which lists the files, and then their contents in that order. */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { z } from 'zod';
import { LatticeError, messageOf } from '../../base/errors/index.ts';

/** The limit of a program's unpacked size. */
export const APP_BYTES_MAX = 256 * 1024 * 1024;
const FILES_MAX = 30_000;
const HEADER_BYTES_MAX = 8 * 1024 * 1024;

export interface AppFile {
  /** Relative, with forward slashes. */
  path: string;
  /** The file on disk. */
  source: string;
  /** Replaces its content. */
  text?: string | undefined;
}

const pathSchema = z.string().refine((path) => path.split('/').every((name) => !/^\.{0,2}$|\0/.test(name)), {
  error: ({ input }) => `The path ${JSON.stringify(input)} is not inside the program's folder.`,
});
const headerSchema = z
  .strictObject({
    entry: pathSchema.optional(),
    files: z
      .array(z.strictObject({ path: pathSchema, sizeBytes: z.int().min(0), isExecutable: z.boolean() }))
      .max(FILES_MAX, `The program has more than ${FILES_MAX} files.`)
      .refine(
        (files) => files.reduce((sum, file) => sum + file.sizeBytes, 0) <= APP_BYTES_MAX,
        `The program is larger than ${APP_BYTES_MAX / 2 ** 20} MiB.`,
      ),
  })
  .refine(({ entry, files }) => !entry || files.some(({ path }) => path === entry), 'The entry file is missing.');

const invalid = (message: string): LatticeError => new LatticeError('ARTIFACT_INVALID', message);

function checked(header: unknown): z.infer<typeof headerSchema> {
  const { data, error } = headerSchema.safeParse(header);
  if (data === undefined) throw invalid(String(error.issues[0]?.message));
  return data;
}

/**
 * An archive without an entry runs no program. Resolves with a digest of the content, which unlike the compressed bytes is the same on every
 * machine. Throws ARTIFACT_INVALID past a limit.
 */
export async function packApp(entry: string | undefined, files: AppFile[], to: string): Promise<string> {
  const digest = createHash('sha256');
  const sorted = files.toSorted((one, other) => (one.path < other.path ? -1 : 1));
  const listed = sorted.map(async ({ path, source, text }, at) => {
    const stats = await stat(source);
    if (!stats.isFile()) throw invalid(`${source} is not a regular file.`);
    if (sorted[at - 1]?.path === path) throw invalid(`The program has two files named ${path}.`);
    const sizeBytes = text === undefined ? stats.size : Buffer.byteLength(text);
    return { path, sizeBytes, isExecutable: (stats.mode & 0o100) !== 0 };
  });
  const header = checked({ entry, files: await Promise.all(listed) });
  async function* contents(): AsyncGenerator<Buffer> {
    digest.update(JSON.stringify(header));
    yield Buffer.from(`${JSON.stringify(header)}\n`);
    for (const [at, { source, text }] of sorted.entries()) {
      const bytes = text === undefined ? await readFile(source) : Buffer.from(text);
      if (bytes.length !== header.files[at]?.sizeBytes) throw invalid(`${source} changed while it was packed.`);
      digest.update(bytes);
      yield bytes;
    }
  }
  await pipeline(contents, createGzip(), createWriteStream(to));
  return `sha256:${digest.digest('hex').slice(0, 24)}`;
}

/** Unpacks into an empty or new folder, and returns the entry's path in it. Throws ARTIFACT_INVALID, or the file system's error. */
export async function unpackApp(archive: string, to: string, signal?: AbortSignal): Promise<string | undefined> {
  const unzipped = createGunzip();
  // The reader below gets its errors.
  pipeline(createReadStream(archive), unzipped, { signal }).catch(() => {});
  const chunks: AsyncIterator<Buffer> = unzipped[Symbol.asyncIterator]();
  let held: Buffer = Buffer.alloc(0);
  const next = async (): Promise<Buffer> => (await chunks.next()).value ?? Promise.reject(invalid('It is cut short.'));
  async function* take(sizeBytes: number): AsyncGenerator<Buffer> {
    for (let left = sizeBytes; left > 0;) {
      if (held.length === 0) held = await next();
      const part = held.subarray(0, left);
      held = held.subarray(part.length);
      left -= part.length;
      yield part;
    }
  }
  try {
    const head: Buffer[] = [];
    for (let sizeBytes = 0; !held.includes('\n'); held = await next()) {
      head.push(held);
      sizeBytes += held.length;
      if (sizeBytes > HEADER_BYTES_MAX) throw invalid('Its list of files is too long.');
    }
    for await (const part of take(held.indexOf('\n') + 1)) head.push(part);
    const { entry, files } = checked(JSON.parse(Buffer.concat(head).toString()));
    for (const { path, sizeBytes, isExecutable } of files) {
      await mkdir(dirname(join(to, path)), { recursive: true });
      await writeFile(join(to, path), take(sizeBytes), { flag: 'wx', mode: isExecutable ? 0o755 : 0o644 });
    }
    if (held.length > 0 || !(await chunks.next()).done) throw invalid('It has more bytes than it lists.');
    return entry;
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) throw error;
    throw invalid(`The file is not a valid program archive: ${messageOf(error)}`);
  } finally {
    unzipped.destroy();
  }
}
