import { StringDecoder } from 'node:string_decoder';
import { io } from './io.ts';

/*
 * Commands print text from devices and other users, and a terminal would obey the control characters in it. So everything written
 * to a terminal is escaped, and Lattice's own control sequences go through `writeRaw`. Pipes and files get the bytes unchanged.
 */

/** C0, DEL, C1, bidirectional controls and the Unicode line separators. */
const CONTROLS = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const CONTROLS_EXCEPT_LAYOUT = new RegExp(`(?![\\t\\n]|\\r\\n)${CONTROLS.source}`, 'gu');

type Output = NodeJS.WritableStream & { isTTY?: boolean };

const rawWrites = new WeakMap<Output, Output['write']>();

/** Escapes controls other than tabs and line ends. The notation is JSON's, so JSON text stays valid and keeps its values. */
export function escapeControls(text: string): string {
  return text.replace(CONTROLS_EXCEPT_LAYOUT, escaped);
}

/** Escapes tabs and line ends too, so that the text cannot pass for another column or row. */
export function escapeField(text: string): string {
  return text.replace(CONTROLS, escaped);
}

/** A raw value within a line of standard output: escaped for a terminal, unchanged for a pipe. */
export function outputField(text: string): string {
  return io().stdout.isTTY ? escapeField(text) : text;
}

/** Guards this process's standard output and error. Loggers that pino creates afterwards without a destination are covered. */
export function guardTerminal(): void {
  guardStream(process.stdout);
  guardStream(process.stderr);
  // Node prints an uncaught error without using the stream.
  process.on('uncaughtExceptionMonitor', (error) => {
    if (typeof error?.stack === 'string') error.stack = escapeControls(error.stack);
  });
}

/** Makes a terminal's `write` escape its text. Other streams are left alone. */
export function guardStream(stream: Output): void {
  if (!stream.isTTY || rawWrites.has(stream)) return;
  const write = stream.write.bind(stream);
  const decoder = new StringDecoder('utf8');
  rawWrites.set(stream, write);
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    const text = typeof chunk === 'string' ? chunk : decoder.write(chunk);
    return write(escapeControls(text), rest.find((argument) => typeof argument === 'function') as () => void);
  };
}

/** Writes cursor movements or colours. Never pass it text from outside. */
export function writeRaw(stream: Output, sequence: string | Uint8Array): void {
  (rawWrites.get(stream) ?? stream.write.bind(stream))(sequence);
}

export function clearScreen(stream: Output): void {
  if (stream.isTTY) writeRaw(stream, '\x1b[2J\x1b[H');
}

/** Does nothing unless the stream is a terminal. */
export function replaceLine(stream: Output, text = ''): void {
  if (stream.isTTY) writeRaw(stream, `\r\x1b[K${escapeField(text)}`);
}

function escaped(control: string): string {
  if (control === '\n') return '\\n';
  return control === '\t' ? '\\t' : `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
