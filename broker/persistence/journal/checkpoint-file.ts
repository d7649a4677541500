import { mkdir, open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { codeOf, errnoOf, unsupportedFormat } from '../../../core/errors/index.ts';
import {
  encryptStream,
  keyFor,
  onlyFormatErrors,
  streamProtectedFile,
  unknownKind,
  unknownVersion,
} from '../../../core/files/index.ts';
import type { BrokerState } from '../state/index.ts';
import { type SnapshotFrame, SnapshotLoader, snapshotFrames } from '../state/index.ts';

/** How much is encoded before it is written, which lets the event loop go on in between. */
const CHUNK_BYTES = 128 * 1_024;
const FRAME_PREFIX_BYTES = 12;
const NAME = 'checkpoint';
const KINDS = Object.keys({
  head: true,
  retained: true,
  accepted: true,
  will: true,
  message: true,
  session: true,
  incoming: true,
  delivery: true,
  tail: true,
} satisfies Record<SnapshotFrame['kind'], true>);

/**
 * Writes the state to `checkpoint` in the folder: to a temporary file, synced, then renamed, then the folder synced, so that
 * there is always one that is whole. Returns the position from which a replay goes on. The state may change meanwhile.
 */
export async function writeCheckpoint(directory: string, state: BrokerState): Promise<number> {
  await mkdir(directory, { recursive: true });
  const temporary = join(directory, `${NAME}.tmp`);
  const key = keyFor(directory);
  const fromPosition = state.position + 1;
  const file = await open(temporary, 'w', 0o600);
  try {
    const chunks = encodeChunks(state);
    // Not writev(), which resolves with less than all of it when the disk is full.
    for await (const chunk of key === undefined ? chunks : encryptStream(key, chunks)) await file.writeFile(chunk);
    await file.datasync();
  } catch (error) {
    await file.close();
    await rm(temporary, { force: true });
    throw error;
  }
  await file.close();
  await rename(temporary, join(directory, NAME));
  const folder = await open(directory, 'r');
  await folder.sync();
  await folder.close();
  return fromPosition;
}

function* encodeChunks(state: BrokerState): Generator<Buffer> {
  let chunk: Buffer[] = [];
  let chunkBytes = 0;
  for (const frame of snapshotFrames(state)) {
    const encoded = encodeFrame(frame);
    chunk.push(encoded);
    chunkBytes += encoded.length;
    if (chunkBytes < CHUNK_BYTES) continue;
    yield Buffer.concat(chunk);
    chunk = [];
    chunkBytes = 0;
  }
  yield Buffer.concat(chunk);
}

/** What became of reading a checkpoint: `damaged` leaves the state half filled, so it must be thrown away. */
export type CheckpointResult = 'loaded' | 'none' | 'damaged';

/** Fills an empty state from the folder's checkpoint. Rejects with FORMAT_UNSUPPORTED. */
export async function readCheckpoint(directory: string, state: BrokerState): Promise<CheckpointResult> {
  const loader = new SnapshotLoader(state);
  const result = await readFrames(join(directory, NAME), (frame) => loader.add(frame));
  return result === 'loaded' && !loader.isComplete ? 'damaged' : result;
}

/** Rejects with FORMAT_UNSUPPORTED. */
export function checkCheckpointFormat(directory: string): Promise<void> {
  return onlyFormatErrors(() => readFrames(join(directory, NAME), () => {}));
}

async function readFrames(path: string, onFrame: (frame: SnapshotFrame) => void): Promise<CheckpointResult> {
  const add = (frame: SnapshotFrame): void => {
    const unknown = frame.kind === 'head' ? unknownVersion(frame.version, [1, 2]) : unknownKind(frame.kind, KINDS);
    if (unknown !== undefined) throw unsupportedFormat(`A frame of ${path}`, unknown);
    onFrame(frame);
  };
  let rest: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of streamProtectedFile(path)) {
      rest = addFrames(add, rest.length === 0 ? (chunk as Buffer) : Buffer.concat([rest, chunk as Buffer]));
    }
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return 'none';
    if (error instanceof DamagedFrame || codeOf(error) === 'DATA_DAMAGED') return 'damaged';
    throw error;
  }
  return rest.length === 0 ? 'loaded' : 'damaged';
}

class DamagedFrame extends Error {}

/** Hands every whole frame on and returns what is left over. */
function addFrames(add: (frame: SnapshotFrame) => void, bytes: Buffer): Buffer {
  let at = 0;
  while (bytes.length - at >= FRAME_PREFIX_BYTES) {
    const bodyBytes = bytes.readUInt32LE(at);
    const end = at + FRAME_PREFIX_BYTES + bodyBytes;
    if (end > bytes.length) break;
    // A copy, so that one small payload does not keep the whole chunk in memory.
    const body = Buffer.from(bytes.subarray(at + FRAME_PREFIX_BYTES, end));
    if (crc32(body) !== bytes.readUInt32LE(at + 4)) throw new DamagedFrame();
    add(decodeFrame(body, bytes.readUInt32LE(at + 8)));
    at = end;
  }
  return bytes.subarray(at);
}

/** Length of the body, its CRC-32, length of the JSON in it; then the JSON and the payload. */
function encodeFrame(frame: SnapshotFrame): Buffer {
  const { payload, ...rest } = frame as SnapshotFrame & { payload?: Buffer };
  const header = Buffer.from(JSON.stringify(rest));
  const body = payload === undefined ? header : Buffer.concat([header, payload]);
  const encoded = Buffer.allocUnsafe(FRAME_PREFIX_BYTES + body.length);
  encoded.writeUInt32LE(body.length, 0);
  encoded.writeUInt32LE(crc32(body), 4);
  encoded.writeUInt32LE(header.length, 8);
  body.copy(encoded, FRAME_PREFIX_BYTES);
  return encoded;
}

const CARRIES_PAYLOAD: ReadonlySet<string> = new Set(['retained', 'will', 'message']);

function decodeFrame(body: Buffer, headerBytes: number): SnapshotFrame {
  const frame = JSON.parse(body.toString('utf8', 0, headerBytes)) as SnapshotFrame;
  return CARRIES_PAYLOAD.has(frame.kind) ? ({ ...frame, payload: body.subarray(headerBytes) } as SnapshotFrame) : frame;
}
