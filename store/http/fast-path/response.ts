import { STATUS_CODES } from 'node:http';
import type { WriteAnswer } from '../errors.ts';
import { errorBody, headerText } from '../errors.ts';
import { INFLUXDB_HEADERS } from '../version.ts';

const MS_PER_S = 1_000;
const FIXED = Object.entries(INFLUXDB_HEADERS)
  .map(([name, value]) => `${name}: ${value}\r\n`)
  .join('');

/** The Date header, cached per second. */
let second = Number.NaN;
let date = '';

/** Serializes the HTTP response as a Latin-1 string. */
export function responseTo({ status, message, code }: WriteAnswer, wallMs: number): string {
  const now = Math.floor(wallMs / MS_PER_S);
  if (now !== second) {
    second = now;
    date = new Date(now * MS_PER_S).toUTCString();
  }
  const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${FIXED}date: ${date}\r\n`;
  if (message === undefined) return `${head}\r\n`;
  // The socket is written as Latin-1, which passes these UTF-8 bytes through unchanged.
  const body = Buffer.from(errorBody(message, code)).toString('latin1');
  return (
    `${head}x-influxdb-error: ${headerText(message)}\r\ncontent-type: application/json\r\n` +
    `content-length: ${body.length}\r\n\r\n${body}`
  );
}
