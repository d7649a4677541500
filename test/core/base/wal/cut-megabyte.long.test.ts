import assert from 'node:assert/strict';
import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { openLog, type SegmentedLog } from '../../../../core/base/wal/index.ts';
import { KEYS } from '../../../support/encryption.ts';
import { PowerCutFs, SEGMENT_PATH } from '../../../support/power-cut-fs.ts';
import { firstOf, sweep } from '../../../support/tier.ts';
import { endOfFrames, payloadOf, readAll } from './support.ts';

/*
 * Truncates a megabyte of log at any byte. Opening reads every segment, so small segments keep a million opens affordable.
 * Segments more than one before the cut cannot affect recovery, so they are omitted as if trimmed. Trying every byte takes
 * minutes (npm run soak:log); by default a stride hits a different offset in each frame.
 */
const MEGABYTE = 1024 * 1024;
const SEGMENT_BYTES = 4_096;
const STRIDE = Number(process.env['LATTICE_CUT_STRIDE'] ?? sweep(1_009, 211));
const FRAME_HEADER_BYTES = 20;

const open = (fs: PowerCutFs): Promise<SegmentedLog> =>
  openLog({ directory: '/log', segmentBytes: SEGMENT_BYTES }, { clock: new VirtualClock(), fs });

it.each(firstOf(KEYS))('keeps what lies before the cut ($mode)', { timeout: 1_800_000 }, async ({ key }) => {
  const fs = new PowerCutFs(key);
  const log = await open(fs);
  const texts: string[] = [];
  while (log.bytes < MEGABYTE + 2 * SEGMENT_BYTES) {
    const payloads = Array.from({ length: 50 }, (_, index) =>
      payloadOf(texts.length + index, 40 + ((index * 37) % 300)),
    );
    await Promise.all(payloads.map((payload) => log.append(payload)));
    for (const payload of payloads) texts.push(payload.toString());
  }
  const mark = Buffer.from(fs.contentOf('/log/end-mark'));
  await log.close();
  const paths = fs.pathsLike(SEGMENT_PATH);
  let bytesLeft = MEGABYTE;
  let cuts = 0;
  for (let at = paths.length - 1; bytesLeft > 0; at--) {
    const [before, path] = [paths[at - 1] as string, paths[at] as string];
    const content = fs.contentOf(path);
    const first = Number(path.slice(-24, -4));
    for (let cut = content.length - (cuts % STRIDE); cut >= 0 && content.length - cut < bytesLeft; cut -= STRIDE) {
      cuts++;
      const after = new PowerCutFs(key);
      after.setContent(before, fs.contentOf(before));
      after.setContent(path, content.subarray(0, cut));
      // Restore the end mark from when the log was opened, so that it does not reveal that these records were cut off.
      after.setContent('/log/end-mark', mark);
      const again = await open(after);
      const whole = positionBehind(content, cut, first);
      const found = await readAll(again, SEGMENT_BYTES);
      const start = again.firstPosition;
      if (again.nextPosition !== whole || found.size !== whole - start)
        expect([cut, again.nextPosition]).toEqual([cut, whole]);
      for (const [position, text] of found) if (text !== texts[position]) expect(text).toBe(texts[position]);
      assert.equal(again.gaps.length, 0);
      assert.equal(await again.append(payloadOf(1)), whole);
      await again.close();
    }
    bytesLeft -= content.length;
  }
  expect(cuts).toBeGreaterThanOrEqual(Math.floor(MEGABYTE / STRIDE) - paths.length);
});

/** The position after the last complete frame, computed from the lengths alone. */
function positionBehind(content: Buffer, cut: number, first: number): number {
  let position = first;
  const end = Math.min(cut, endOfFrames(content));
  for (let start = 32; start + FRAME_HEADER_BYTES <= end; position++) {
    start += FRAME_HEADER_BYTES + content.readUInt32LE(start + 8);
    if (start > cut) break;
  }
  return position;
}
