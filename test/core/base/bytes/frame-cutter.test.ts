import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { FrameCutter } from '../../../../core/base/bytes/index.ts';

function framed(content: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(content.length);
  return Buffer.concat([length, content]);
}

describe('frames of a stream', () => {
  it('round-trip, however it is split', async () => {
    const contents = fc.array(fc.uint8Array({ minLength: 1, maxLength: 600 }), { maxLength: 6 });
    await fc.assert(
      fc.property(contents, fc.array(fc.nat(), { maxLength: 8 }), (frames, places) => {
        const stream = Buffer.concat(frames.map(framed));
        const ends = [...places.map((place) => place % (stream.length + 1)).sort((a, b) => a - b), stream.length];
        const cutter = new FrameCutter(600, (detail) => new Error(detail));
        const seen: Buffer[] = [];
        ends.forEach((end, i) => {
          for (const content of cutter.feed(stream.subarray(i === 0 ? 0 : ends[i - 1], end))) seen.push(content);
        });
        expect(seen).toEqual(frames.map((frame) => Buffer.from(frame)));
      }),
    );
  });

  it.each([0, 601, 2 ** 32 - 1])('of %d bytes are refused before any allocation', (length) => {
    const header = Buffer.alloc(4);
    header.writeUInt32BE(length);
    const cutter = new FrameCutter(600, (detail) => new Error(detail));
    expect(() => [...cutter.feed(header)]).toThrow(`Invalid frame length ${length};`);
  });
});
