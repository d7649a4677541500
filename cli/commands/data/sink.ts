import { once } from 'node:events';
import { createWriteStream, realpathSync, statSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { finished } from 'node:stream/promises';
import { io } from '../../../core/base/command/io.ts';
import { errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { guardSpace } from '../../../core/site/local-mesh/index.ts';

/** Where an export goes. Methods reject with DISK_FULL or DISK_FAILED. */
export interface Sink {
  readonly isFile: boolean;
  fault?: unknown;
  /** Resolves once the piece is written, so that a slow reader slows the export. */
  write(piece: string | Uint8Array): Promise<void>;
  commit(): Promise<void>;
  /** Removes the unfinished file, or ends a stream that has begun with `marker`. */
  abandon(marker: string): Promise<void>;
}

/** Standard output, or a file that gets its name only when it is complete. Throws USAGE, DISK_FULL. */
export async function openSink(path: string | undefined, dataDir: string): Promise<Sink> {
  const existing = path === undefined ? undefined : statSync(path, { throwIfNoEntry: false });
  const isFile = path !== undefined && (existing?.isFile() ?? true);
  const target = isFile && existing ? realpathSync(path) : (path ?? '');
  const partial = isFile ? `${target}.${process.pid}.partial` : target;
  const guard = await guardSpace(dataDir, isFile ? dirname(target) : (path ?? '/dev/stdout'));
  const file = path === undefined ? undefined : createWriteStream(partial, { mode: existing?.mode, flush: isFile });
  if (file !== undefined)
    await once(file, 'open').catch((cause: unknown) => {
      throw new LatticeError('USAGE', `Cannot write ${path}: ${errnoOf(cause)}.`, { cause });
    });
  const stream: NodeJS.WritableStream = file ?? io().stdout;
  // A failed write reports its error itself.
  stream.on('error', () => {});
  let hasBegun = false;
  const fail = (cause: unknown): never => {
    sink.fault = cause;
    throw new LatticeError('DISK_FAILED', `Cannot write ${path ?? 'the export'}: ${messageOf(cause)}.`, { cause });
  };
  const sink: Sink = {
    isFile,
    async write(piece) {
      if (piece.length === 0) return;
      await guard(piece.length);
      hasBegun = true;
      const error = await new Promise((resolve) => stream.write(piece, resolve));
      if (error) fail(error);
    },
    async commit() {
      if (file !== undefined) await finished(file.end()).catch(fail);
      if (isFile) await rename(partial, target).catch(fail);
    },
    async abandon(marker) {
      if (isFile) await rm(partial, { force: true });
      else if (hasBegun && sink.fault === undefined) await new Promise((resolve) => stream.write(marker, resolve));
      file?.destroy();
    },
  };
  return sink;
}
