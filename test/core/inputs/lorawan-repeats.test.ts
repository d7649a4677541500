import { expect, test } from 'vitest';
import { decoder, NOW_MS } from './support.ts';

test('drops a repeated frame, but no new one, and decides the same when the messages are read again', () => {
  const decode = decoder();
  const frames: [atS: number, frame: object, isRepeat: boolean][] = [
    [0, { fCnt: 7 }, false],
    [0, { fCnt: 7 }, true],
    [60, { fCnt: 8 }, false],
    [150, { fCnt: 7, rxInfo: [{ rssi: -90 }] }, true],
    [160, { fCnt: 7, object: { rain: 2 } }, false],
    [170, { fCnt: 7, devAddr: 'rejoined' }, false],
    [3_600, { fCnt: 7 }, false],
    [4_000, { fCnt: 0 }, false],
    [4_060, { fCnt: 0 }, false],
    [4_120, { fCnt: 2 }, false],
    [4_180, { fCnt: 0 }, false],
    [4_240, { fCnt: 2 }, false],
    [4_245, { fCnt: 2 }, true],
  ];
  const read = () =>
    frames.map(([atS, frame], tieBreak) => {
      const message = { receivedMs: NOW_MS + atS * 1_000, tieBreak };
      return !decode('application/a/device/0123456789abcdef/event/up', { object: { rain: 1 }, ...frame }, message)[0]
        ?.reading;
    });
  const expected = frames.map(([, , isRepeat]) => isRepeat);
  expect([read(), read()]).toEqual([expected, expected]);
});
