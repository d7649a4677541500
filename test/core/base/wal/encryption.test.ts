import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { EncryptionKey } from '../../../../core/base/files/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { openLog, type SegmentedLog } from '../../../../core/base/wal/index.ts';
import { newKey } from '../../../support/encryption.ts';
import { PowerCutFs, SEGMENT_PATH } from '../../../support/power-cut-fs.ts';
import { endOfFrames, positionsOf, readAll } from './support.ts';

const RECORDS = 20;
const open = (fs: PowerCutFs): Promise<SegmentedLog> =>
  openLog({ directory: '/log', segmentBytes: 400 }, { clock: new VirtualClock(), fs });

/** Writes a log and returns its disk as a killed process would leave it. */
async function written(key?: EncryptionKey): Promise<PowerCutFs> {
  const fs = new PowerCutFs(key);
  const log = await open(fs);
  for (let index = 0; index < RECORDS; index++) await log.append(Buffer.from(`secret ${index}`));
  return fs.clone();
}

/** The frames, as views into the disk's contents. */
function framesOf(fs: PowerCutFs): Buffer[] {
  return fs.pathsLike(SEGMENT_PATH).flatMap((path) => {
    const content = fs.contentOf(path);
    const frames: Buffer[] = [];
    for (let at = 32; at < endOfFrames(content); at += frames.at(-1)!.length) {
      frames.push(content.subarray(at, at + 20 + content.readUInt32LE(at + 8)));
    }
    return frames;
  });
}

const hasSecret = (fs: PowerCutFs): boolean => fs.pathsLike(/./).some((path) => fs.contentOf(path).includes('secret'));

async function stateOf(fs: PowerCutFs): Promise<object> {
  const log = await open(fs);
  return { records: await readAll(log), gaps: log.gaps, next: log.nextPosition };
}

describe('an encrypted log', () => {
  it('hides the records that a plain log shows', async () => {
    expect([hasSecret(await written()), hasSecret(await written(newKey()))]).toEqual([true, false]);
  });

  it.each([
    ['ENCRYPTION_KEY_WRONG', newKey()],
    ['ENCRYPTION_KEY_MISSING', undefined],
  ])('is refused with %s, and nothing is written', async (code, key) => {
    const fs = await written(newKey());
    fs.key = key;
    await expect(open(fs)).rejects.toMatchObject({ code });
    expect(fs.journal).toEqual([]);
  });

  it('needs its key even when every segment header is destroyed', async () => {
    const fs = await written(newKey());
    for (const path of fs.pathsLike(SEGMENT_PATH)) fs.contentOf(path).fill(0, 0, 32);
    for (const [code, key] of [
      ['ENCRYPTION_KEY_WRONG', newKey()],
      ['ENCRYPTION_KEY_MISSING', undefined],
    ] as const) {
      const other = Object.assign(fs.clone(), { key });
      await expect(open(other)).rejects.toMatchObject({ code });
      expect(other.journal).toEqual([]);
    }
    expect((await readAll(await open(fs))).size).toBe(RECORDS);
  });

  it('reports changed and swapped records with valid CRCs as gaps', async () => {
    const fs = await written(newKey());
    const frames = framesOf(fs);
    const third = Buffer.from(frames[3]!);
    frames[4]!.copy(frames[3]!, 20, 20);
    third.copy(frames[4]!, 20, 20);
    frames[RECORDS - 1]![37]! ^= 1;
    for (const frame of frames) frame.writeUInt32LE(crc32(frame.subarray(8), frame.readUInt32LE(0)), 4);
    const log = await open(fs);
    expect(positionsOf(log.gaps)).toEqual([3, 4, RECORDS - 1]);
    expect((await readAll(log)).size).toBe(RECORDS - 3);
    expect(await log.append(Buffer.from('next'))).toBe(RECORDS);
  });

  it('repeats no nonce when a position is reused after a torn write, a failed sync or a restore', async () => {
    const secret = randomBytes(32);
    const original = await written(new EncryptionKey(secret, 'key'));
    const nonceOf = (frame: Buffer): string => frame.toString('hex', 20, 36);
    const nonces = framesOf(original).map(nonceOf);
    for (let restore = 0; restore < 3; restore++) {
      const fs = Object.assign(original.clone(), { key: new EncryptionKey(secret, 'key') });
      framesOf(fs).at(-1)!.fill(0, 40);
      const log = await open(fs);
      const from = fs.journal.length;
      fs.failing.syncs = 1;
      await expect(log.append(Buffer.from('refused'))).rejects.toThrow();
      expect(await log.append(Buffer.from('other'))).toBe(RECORDS - 1);
      for (const step of fs.journal.slice(from)) {
        if (step.kind === 'write' && step.offset >= 32) nonces.push(nonceOf(step.bytes));
      }
    }
    expect(new Set(nonces).size).toBe(RECORDS + 6);
  });
});

describe('a plain log that is opened with a key', () => {
  it('keeps every record after a power cut at any step of the rewrite', async () => {
    const fs = await written();
    const expected = await stateOf(fs.clone());
    fs.key = newKey();
    expect(await stateOf(fs)).toEqual(expected);
    const random = seededRandom('rewrite');
    for (let step = 0; step <= fs.journal.length; step++) {
      for (const unsynced of ['lost', 'kept', 'some'] as const) {
        const after = fs.cutAfter(step, unsynced, random);
        expect(await stateOf(after), `step ${step}, ${unsynced}`).toEqual(expected);
        expect(hasSecret(after)).toBe(false);
      }
    }
  });

  it('keeps its gaps and its torn tail, and survives a destroyed header', async () => {
    const fs = await written();
    const frames = framesOf(fs);
    for (const at of [0, 5, 6, RECORDS - 1]) frames[at]![4]! ^= 1;
    fs.contentOf(fs.pathsLike(SEGMENT_PATH)[0]!).fill(0, 0, 32);
    const expected = await stateOf(fs.clone());
    expect(expected).toMatchObject({ gaps: { length: 2 }, next: RECORDS - 1 });
    fs.key = newKey();
    expect((await open(fs.clone())).isTailCut).toBe(true);
    expect(await stateOf(fs)).toEqual(expected);
    expect(hasSecret(fs)).toBe(false);
  });

  it('loses nothing on a full disk', async () => {
    const fs = await written();
    fs.key = newKey();
    fs.bytesMax = 100;
    await expect(open(fs)).rejects.toMatchObject({ code: 'DISK_FULL' });
    fs.bytesMax = Number.POSITIVE_INFINITY;
    expect((await readAll(await open(fs))).size).toBe(RECORDS);
  });
});
