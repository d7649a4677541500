import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { encodeFrame } from '../../../../core/base/wal/frame.ts';
import { openLog, type RecordRun } from '../../../../core/base/wal/index.ts';
import { encodeRun } from '../../../../core/base/wal/run.ts';
import { newKey } from '../../../support/encryption.ts';
import { PowerCutFs } from '../../../support/power-cut-fs.ts';
import { readAll } from './support.ts';

function runOf(records: readonly (string | Buffer)[]): RecordRun {
  const parts = ['unused', ...records].map((record) => Buffer.from(record));
  let end = 0;
  return { bytes: Buffer.concat(parts), offsets: Uint32Array.from(parts, ({ length }) => (end += length)) };
}

it('frames a run exactly as its records one by one', () => {
  const random = seededRandom(1);
  for (let round = 0; round < 200; round++) {
    const records = Array.from({ length: 5 }, () =>
      Buffer.from(Array.from({ length: random.below(40) }, () => random.below(256))),
    );
    const marker = Math.floor(random.next() * 2 ** 32);
    const first = [0, 2 ** 31 - 2, 2 ** 32 - 2, 2 ** 45][round % 4] as number;
    const [expected, actual] = [Buffer.alloc(400), Buffer.alloc(400)];
    const end = records.reduce((at, record, index) => encodeFrame(expected, at, marker, first + index, record), 3);
    expect(encodeRun(actual, 3, marker, first, runOf(records))).toBe(end);
    expect(actual.toString('hex')).toBe(expected.toString('hex'));
  }
});

it.each([undefined, newKey()])('gives each record of a run a position, or refuses all (%#)', async (key) => {
  const open = (fs: PowerCutFs) => openLog({ directory: '/log', bytesMax: 1_000 }, { clock: new VirtualClock(), fs });
  const fs = new PowerCutFs(key);
  const log = await open(fs);
  const appended = [log.appendRuns([runOf(['a', 'bb']), runOf(['ccc'])]), log.append(Buffer.from('d'))];
  expect(log.nextPosition).toBe(4);
  expect(await Promise.all(appended)).toEqual([0, 3]);
  await expect(log.appendRuns([runOf(['e', 'f'.repeat(900)])])).rejects.toMatchObject({ code: 'LOG_FULL' });
  expect(log.nextPosition).toBe(4);
  expect([...(await readAll(await open(fs.clone()))).values()]).toEqual(['a', 'bb', 'ccc', 'd']);
});
