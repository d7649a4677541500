import { expect, test } from 'vitest';
import { LineSplitter } from '../../../store/group/split-lines.ts';

test('every line without a timestamp gets one, whatever part of the data it belongs to', () => {
  const devices = Array.from({ length: 1_000 }, (_, n) => `d${n}`);
  const body = Buffer.from(devices.map((device) => `reading,device=${device} v=1\n`).join(''));
  const parts = new LineSplitter('device').split(body, 7n, 0);
  expect(parts.size).toBe(64);
  const lines = [...parts.values()].flatMap((part) => Buffer.from(part).toString().trimEnd().split('\n'));
  expect(lines.sort()).toEqual(devices.map((device) => `reading,device=${device} v=1 7`).sort());
});
