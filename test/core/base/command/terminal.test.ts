import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { table } from '../../../../core/base/command/output.ts';
import {
  clearScreen,
  escapeControls,
  guardStream,
  replaceLine,
  writeRaw,
} from '../../../../core/base/command/terminal.ts';

const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, at) => from + at);
const BIDI = [0x61c, 0x200e, 0x200f, ...range(0x202a, 0x202e), ...range(0x2066, 0x2069)];
const CONTROLS = String.fromCharCode(...range(0, 0x1f), ...range(0x7f, 0x9f), ...BIDI);

function guarded(isTTY: boolean) {
  const stream = Object.assign(new PassThrough(), { isTTY });
  guardStream(stream);
  return stream;
}

it('escapes every control on a terminal, and keeps tabs, line ends and other text', () => {
  const terminal = guarded(true);
  terminal.write(CONTROLS);
  expect(String(terminal.read())).toMatch(/^[\t\n -~]+$/);
  terminal.write('21 °C\t温度 👩‍🔬\r\n\x1b]0;title\x07\rover\n');
  expect(String(terminal.read())).toBe('21 °C\t温度 👩‍🔬\r\n\\u001b]0;title\\u0007\\u000dover\n');
});

it('escapes a control that is split across writes, replaces invalid bytes, and calls back', async () => {
  const terminal = guarded(true);
  terminal.write(Buffer.from([0xc2]));
  await new Promise((resolve) => terminal.write(Buffer.from([0x9b, 0x9b]), resolve));
  expect(String(terminal.read())).toBe('\\u009b\ufffd');
});

it('keeps the values of JSON', () => {
  const value = { [CONTROLS]: [`\\${CONTROLS}\\u001b`] };
  expect(JSON.parse(escapeControls(JSON.stringify(value, null, 2)))).toEqual(value);
});

it('leaves the bytes of a pipe alone, and sends it no cursor movements', () => {
  const pipe = guarded(false);
  const bytes = Buffer.from(range(0, 255));
  clearScreen(pipe);
  replaceLine(pipe, 'progress');
  pipe.write(bytes);
  expect(pipe.read()).toEqual(bytes);
});

it("passes Lattice's own sequences", () => {
  const terminal = guarded(true);
  const chunks: string[] = [];
  terminal.on('data', (chunk) => chunks.push(String(chunk)));
  writeRaw(terminal, '\x1b[31m');
  replaceLine(terminal, 'a\x1b[2J\n');
  return expect.poll(() => chunks.join('')).toBe('\x1b[31m\r\x1b[Ka\\u001b[2J\\n');
});

it('keeps a table cell in its row and column', () => {
  expect(table(['A', 'B'], [['x\ny\x1b', '1']])).toBe('A           B\nx\\ny\\u001b  1');
});
