import { expect, it } from 'vitest';
import { read } from './read.ts';

const column = (cells: string[], options = {}) =>
  read(`time,status\n${cells.map((cell, at) => `2026-12-01T10:0${at}:00Z,"${cell}"\n`).join('')}`, options);
const valuesOf = async (...args: Parameters<typeof column>) =>
  (await column(...args)).values.map((values) => values['status']);

it.each([
  ['120,121,119,120,122', '118,118,119,117,118'],
  ['120,121,119', '98,99,101'],
  ['255,128,100'],
  ['255,128,100', '255,128,200', '10,200,130', '255,0,0'],
  ['512,300,900', '140,880,310'],
  ['120 450 900 120 122'],
  ['192.168.100.101', '10.200.100.101'],
])('keeps %s as text, and names the option for numbers', async (...cells) => {
  expect(await valuesOf(cells)).toEqual(cells);
  expect((await column(cells)).warnings).toContain('--decimal');
});

it('reads large numbers, and skips a list among numbers', async () => {
  expect(await valuesOf(['120,121,119', '120,121,950'])).toEqual([120_121_119, 120_121_950]);
  expect(await valuesOf(['12,020,015'])).toEqual([12_020_015]);
  expect(await valuesOf(['1,234,567,890,123'])).toEqual([1_234_567_890_123]);
  expect(await valuesOf(['120,121,119'], { decimal: 'point' })).toEqual([120_121_119]);
  expect(await valuesOf(['120', '121', '120,121,119'])).toEqual([120, 121, undefined]);
});
