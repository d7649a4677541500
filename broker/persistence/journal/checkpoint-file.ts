import { createReadStream } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { codeOf, errnoOf, unsupportedFormat } from '../../../core/base/errors/index.ts';
import {
  encryptStream,
  keyFor,
  MIRROR_SUFFIX,
  onlyFormatErrors,
  streamProtectedFile,
  syncDirectory,
  unknownKind,
  unknownVersion,
  writeFileAtomic,
} from '../../../core/base/files/index.ts';
import type { BrokerState } from '../state/index.ts';
import { type SnapshotFrame, SnapshotLoader, snapshotFrames } from '../state/index.ts';

/** Chunk size, so that the event loop runs between writes. */
const CHUNK_BYTES = 128 * 1_024;
const FRAME_PREFIX_BYTES = 12;
export const CHECKPOINT = 'checkpoint';
export const CHECKPOINT_MIRROR = CHECKPOINT + MIRROR_SUFFIX;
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

/** Atomically replaces `checkpoint` and returns the position to replay from. The state may change during the write. */
export async function writeCheckpoint(directory: string, state: BrokerState): Promise<number> {
  await mkdir(directory, { recursive: true });
  const temporary = join(directory, `${CHECKPOINT}.tmp`);
  const key = keyFor(directory);
  const fromPosition = state.position + 1;
  const file = await open(temporary, 'w', 0o600);
  try {
    const chunks = encodeChunks(state);
    // Not writev(), which resolves after a short write when the disk is full.
    for await (const chunk of key === undefined ? chunks : encryptStream(key, chunks)) await file.writeFile(chunk);
    await file.datasync();
  } catch (error) {
    await file.close();
    await rm(temporary, { force: true });
    throw error;
  }
  await file.close();
  await rename(temporary, join(directory, CHECKPOINT));
  await syncDirectory(directory);
  return fromPosition;
}

/** Copies the checkpoint to its mirror. On failure the old mirror is deleted, because the journal that it needs will be trimmed. */
export async function mirrorCheckpoint(directory: string): Promise<void> {
  try {
    await copy(join(directory, CHECKPOINT), join(directory, CHECKPOINT_MIRROR));
  } catch (error) {
    await rm(join(directory, CHECKPOINT_MIRROR), { force: true });
    throw error;
  }
}

/** Copies the intact one of the two files over the other, unless they are equal. */
export async function repairCheckpoint(directory: string, intact: string): Promise<void> {
  const [checkpoint, mirror] = [join(directory, CHECKPOINT), join(directory, CHECKPOINT_MIRROR)];
  if (intact === CHECKPOINT_MIRROR) await copy(mirror, checkpoint);
  else if ((await checksumOf(checkpoint)) !== (await checksumOf(mirror).catch(() => -1)))
    await mirrorCheckpoint(directory);
}

async function copy(from: string, to: string): Promise<void> {
  const source = await open(from, 'r');
  await writeFileAtomic(to, source.createReadStream({ highWaterMark: CHUNK_BYTES, autoClose: false })).finally(() =>
    source.close(),
  );
}

async function checksumOf(path: string): Promise<number> {
  let checksum = 0;
  for await (const chunk of createReadStream(path)) checksum = crc32(chunk, checksum);
  return checksum;
}

export function* encodeChunks(state: BrokerState): Generator<Buffer> {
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

/** The outcome of loading a checkpoint. After `damaged`, the state is partly filled and must be discarded. */
export type CheckpointResult = 'loaded' | 'none' | 'damaged';

/** Fills an empty state from the folder's checkpoint. Rejects with FORMAT_UNSUPPORTED. */
export async function readCheckpoint(
  directory: string,
  state: BrokerState,
  name = CHECKPOINT,
): Promise<CheckpointResult> {
  const loader = new SnapshotLoader(state);
  const result = await readFrames(join(directory, name), (frame) => loader.add(frame));
  return result === 'loaded' && !loader.isComplete ? 'damaged' : result;
}

/** Recovers retained messages from a damaged checkpoint's intact frames. Sessions depend on other frames and are lost. */
export async function salvageRetained(directory: string, state: BrokerState): Promise<void> {
  for (const name of [CHECKPOINT, CHECKPOINT_MIRROR]) {
    await readFrames(
      join(directory, name),
      (frame) => {
        if (frame.kind !== 'retained') return;
        const { kind, ...retained } = frame;
        state.retained.restore(retained);
      },
      true,
    );
  }
}

/** Rejects with FORMAT_UNSUPPORTED. */
export function checkCheckpointFormat(directory: string): Promise<void> {
  return onlyFormatErrors(() => readFrames(join(directory, CHECKPOINT), () => {}));
}

async function readFrames(
  path: string,
  onFrame: (frame: SnapshotFrame) => void,
  skipsDamage = false,
): Promise<CheckpointResult> {
  const add = (frame: SnapshotFrame | undefined): void => {
    if (frame === undefined && skipsDamage) return;
    if (frame === undefined) throw new DamagedFrame();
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
    if (error instanceof DamagedFrame || codeOf(error) === 'DATA_DAMAGED' || errnoOf(error) === 'EIO') return 'damaged';
    throw error;
  }
  return rest.length === 0 ? 'loaded' : 'damaged';
}

class DamagedFrame extends Error {}

/** Passes each complete frame to `add` (undefined if damaged) and returns the remainder. */
function addFrames(add: (frame: SnapshotFrame | undefined) => void, bytes: Buffer): Buffer {
  let at = 0;
  while (bytes.length - at >= FRAME_PREFIX_BYTES) {
    const bodyBytes = bytes.readUInt32LE(at);
    const end = at + FRAME_PREFIX_BYTES + bodyBytes;
    if (end > bytes.length) break;
    // A copy, so that one small payload does not keep the whole chunk in memory.
    const body = Buffer.from(bytes.subarray(at + FRAME_PREFIX_BYTES, end));
    add(crc32(body) === bytes.readUInt32LE(at + 4) ? decodeFrame(body, bytes.readUInt32LE(at + 8)) : undefined);
    at = end;
  }
  return bytes.subarray(at);
}

/** u32 body length, u32 CRC-32 of the body, u32 JSON length; then the body: JSON and payload. */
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

/** Undefined if damaged. The CRC does not cover `headerBytes`, so check that it ends the JSON at its closing brace. */
function decodeFrame(body: Buffer, headerBytes: number): SnapshotFrame | undefined {
  const frame =
    body[headerBytes - 1] === 0x7d ? tryParseJson<SnapshotFrame>(body.toString('utf8', 0, headerBytes)) : undefined;
  if (frame === undefined) return undefined;
  return CARRIES_PAYLOAD.has(frame.kind) ? ({ ...frame, payload: body.subarray(headerBytes) } as SnapshotFrame) : frame;
}
