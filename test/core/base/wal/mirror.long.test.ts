import { describe, expect, it } from 'vitest';
import type { EncryptionKey } from '../../../../core/base/files/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { openLog, type SegmentedLog } from '../../../../core/base/wal/index.ts';
import { KEYS, newKey } from '../../../support/encryption.ts';
import { PowerCutFs, SEGMENT_PATH } from '../../../support/power-cut-fs.ts';
import { endOfFrames, payloadOf, readAll } from './support.ts';

const RECORDS = 12;
const ALL = new Map(Array.from({ length: RECORDS }, (_, at) => [at, payloadOf(at, 30).toString()]));
const FIRST = '/log/00000000000000000000.log';

function open(fs: PowerCutFs, isMirrored = true): Promise<SegmentedLog> {
  return openLog({ directory: '/log', segmentBytes: 500, isMirrored }, { clock: systemClock, fs });
}

/** Writes a log and returns its disk as a killed process would leave it. */
async function written(key?: EncryptionKey, isMirrored = true): Promise<PowerCutFs> {
  const fs = new PowerCutFs(key);
  const log = await open(fs, isMirrored);
  for (const text of ALL.values()) await log.append(Buffer.from(text));
  return fs.clone();
}

/** Asserts that the log is intact, and then that its mirrors alone are too. */
async function expectHealed(fs: PowerCutFs, about = ''): Promise<void> {
  for (let round = 0; round < 2; round++) {
    const log = await open(fs);
    expect([await readAll(log), log.gaps], about).toEqual([ALL, []]);
    await log.close();
    for (const path of fs.pathsLike(SEGMENT_PATH)) fs.remove(path);
  }
}

describe.each(KEYS)('a mirrored log, $mode', ({ key }) => {
  it('loses nothing to a flip, a truncation or the loss of any one file', async () => {
    const original = await written(key);
    const paths = original.pathsLike(/\.log/);
    expect(paths.length).toBeGreaterThan(3);
    for (const path of paths) {
      const content = original.contentOf(path);
      for (let byte = 0; byte <= endOfFrames(content); byte += 7) {
        const [flipped, cut] = [original.clone(), original.clone()];
        flipped.flipBit(path, byte * 8 + (byte % 8));
        cut.setContent(path, content.subarray(0, byte));
        await expectHealed(flipped, `${path} flipped at ${byte}`);
        await expectHealed(cut, `${path} cut at ${byte}`);
      }
      const without = original.clone();
      without.remove(path);
      await expectHealed(without, `without ${path}`);
    }
  });

  it('loses only the record that is damaged in both files', async () => {
    const fs = await written(key);
    const frameBytes = 20 + fs.contentOf(FIRST).readUInt32LE(40);
    const flip = (path: string, record: number) => fs.flipBit(path, (32 + record * frameBytes + 25) * 8);
    for (const record of [1, 2]) flip(FIRST, record);
    for (const record of [1, 3]) flip(`${FIRST}.mirror`, record);
    const log = await open(fs);
    expect(log.gaps).toEqual([{ fromPosition: 1, toPosition: 1, cause: 'damaged' }]);
    expect((await readAll(log)).size).toBe(RECORDS - 1);
  });
});

it('replaces a segment that cannot be read', async () => {
  const fs = await written();
  const opened = fs.open.bind(fs);
  const bad = fs.contentOf(FIRST);
  fs.open = async (path, mode) => {
    const file = await opened(path, mode);
    return fs.contentOf(path) === bad ? { ...file, pread: () => Promise.reject(new Error('EIO')) } : file;
  };
  await expectHealed(fs);
});

it('mirrors a log that had no mirrors, and opens it on a full disk', async () => {
  const fs = await written(undefined, false);
  fs.bytesMax = fs.usedBytes;
  const log = await open(fs);
  expect(await readAll(log)).toEqual(ALL);
  await log.close();
  fs.bytesMax = Number.POSITIVE_INFINITY;
  await expectHealed(fs);
});

it('keeps what was acknowledged through a power cut at any step and the loss of a segment', async () => {
  const fs = new PowerCutFs();
  const log = await open(fs);
  const steps: number[] = [];
  for (const text of ALL.values()) {
    await log.append(Buffer.from(text));
    steps.push(fs.journal.length);
  }
  const random = seededRandom('mirror');
  for (let step = 0; step <= fs.journal.length; step++) {
    const after = fs.cutAfter(step, 'some', random);
    after.remove(after.pathsLike(SEGMENT_PATH).at(-1) ?? '');
    const again = await open(after);
    const acknowledged = [...ALL].filter(([position]) => steps[position]! <= step);
    expect([...(await readAll(again))].slice(0, acknowledged.length), `step ${step}`).toEqual(acknowledged);
    expect(again.gaps).toEqual([]);
  }
});

it('trims a mirror with its segment', async () => {
  const fs = await written();
  await (await open(fs)).trim(RECORDS);
  expect(fs.pathsLike(/\.log/)).toEqual([expect.not.stringContaining(FIRST), expect.stringMatching(/\.mirror$/)]);
});

it('heals before it turns encryption on, and leaves no plain mirror', async () => {
  const plain = await written();
  plain.flipBit(FIRST, 500);
  const fs = new PowerCutFs(newKey());
  for (const path of plain.pathsLike(/./)) fs.setContent(path, plain.contentOf(path));
  await (await open(fs)).close();
  expect(fs.pathsLike(/./).filter((path) => fs.contentOf(path).includes(ALL.get(3)!))).toEqual([]);
  await expectHealed(fs);
});
