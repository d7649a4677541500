import { HEADER_BYTES } from '../chunks/frame.ts';

/*
 * A snapshot copies a chunk file in pieces. A piece is a run of frames, decrypted and with their first eight bytes zeroed, so that it
 * depends on neither the folder's key nor its place in the file. An unreadable chunk has an empty payload.
 */
export interface FileFacts {
  id: number;
  /** The summaries of past days are valid only while this stays the same. */
  mtimeMs: number;
  /** False if chunks of unknown contents are lost. */
  isComplete: boolean;
  /** The field index. */
  fields?: string | undefined;
}

export interface ListedFile extends FileFacts {
  /** Pieces of one `version` have the same contents. */
  pieces: { version: string; from: number; to: number; bytes: number }[];
}

export interface Listing {
  /** These two are gzipped, in Base64. */
  catalogue: string;
  days?: string | undefined;
  files: ListedFile[];
  /** Why the newest points are not in the files. */
  unflushed?: string | undefined;
}

export interface SnapshotSource {
  /** Flushes all points to files, and lists those without reading them. */
  list(): Promise<Listing>;
  /** Undefined if the file has changed or gone since it was listed. */
  read(id: number, version: string): Promise<Buffer | undefined>;
}

export function encodeFrame(entry: Buffer, packed: Uint8Array = new Uint8Array(0)): Uint8Array[] {
  const header = Buffer.from(entry).fill(0, 0, 8);
  header.writeUInt32LE(packed.length, 8);
  return [header, packed];
}

export function* framesIn(piece: Buffer): Generator<[header: Buffer, packed: Buffer | undefined]> {
  for (let at = 0; at < piece.length; ) {
    const [start, bytes] = [at + HEADER_BYTES, piece.readUInt32LE(at + 8)];
    yield [Buffer.from(piece.subarray(at, start)), bytes > 0 ? piece.subarray(start, start + bytes) : undefined];
    at = start + bytes;
  }
}
