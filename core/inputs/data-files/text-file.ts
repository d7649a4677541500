import { createReadStream, statSync } from 'node:fs';
import { Readable } from 'node:stream';
import { io } from '../../base/command/io.ts';
import { type ErrorCode, LatticeError, messageOf } from '../../base/errors/index.ts';
import { decodeLines, peek, unmarked } from './lines.ts';
import { FileReport } from './report.ts';

const PIPE_CHARACTERS_MAX = 64 * 1024 ** 2;

export type LineBatches = AsyncIterable<string[]>;

export interface TextFile {
  report: FileReport;
  /** Can be iterated once. */
  lines: LineBatches;
  /** Reads the file again; undefined for a pipe. */
  reopen?: (() => LineBatches) | undefined;
}

/**
 * Opens `bytes` if given, or else the file at `path`, where `-` means standard input. Reading throws FILE_INVALID for invalid contents, and
 * the error code given in `unreadable` for an I/O error.
 */
export function openTextFile(
  path: string,
  {
    encoding,
    unreadable,
    bytes,
    report = new FileReport(path),
  }: { encoding?: string | undefined; unreadable: ErrorCode; report?: FileReport; bytes?: Buffer },
): TextFile {
  const coded = (cause: unknown): LatticeError =>
    cause instanceof LatticeError
      ? cause
      : new LatticeError(unreadable, `${report.name}: ${messageOf(cause)}.`, { cause });
  async function* read(to: FileReport): LineBatches {
    try {
      const source = bytes ? Readable.from(chunksOf(bytes)) : path === '-' ? io().stdin : createReadStream(path);
      yield* decodeLines(source, to, encoding);
    } catch (cause) {
      throw coded(cause);
    }
  }
  try {
    const isRegular = bytes !== undefined || (path !== '-' && statSync(path).isFile());
    // A second pass gets a throwaway report, so that it does not repeat the warnings of the first.
    return {
      report,
      lines: read(report),
      reopen: isRegular ? () => read(new FileReport(path, report.optionStyle)) : undefined,
    };
  } catch (cause) {
    throw coded(cause);
  }
}

function* chunksOf(bytes: Buffer, size = 65_536): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

/** The first lines, without consuming them: `count` of them, or fewer once a line satisfies `isLast`. */
export async function headOf(file: TextFile, count: number, isLast = (_line: string) => false): Promise<string[]> {
  const { head, all } = await peek(
    file.lines,
    (batches) => batches.flat().length >= count || !!batches.at(-1)?.some(isLast),
  );
  file.lines = all;
  return head.flat().slice(0, count).map(unmarked);
}

/** Returns a function that reads the lines from the start; passes must not overlap. Piped input is kept in memory to be read again. */
export function passesOf({ lines, reopen, report }: TextFile): () => LineBatches | string[][] {
  let passes = 0;
  if (reopen !== undefined) return () => (passes++ === 0 ? lines : reopen());
  const kept: string[][] = [];
  async function* keep(): LineBatches {
    let characters = 0;
    for await (const batch of lines) {
      for (const line of batch) characters += line.length;
      if (characters > PIPE_CHARACTERS_MAX)
        throw report.error('CSV or NDJSON from a pipe is limited to 64 MiB; pass a file instead');
      kept.push(batch);
      yield batch;
    }
  }
  return () => (passes++ === 0 ? keep() : kept);
}
