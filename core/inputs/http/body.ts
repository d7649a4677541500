import { LatticeError } from '../../base/errors/index.ts';
import { isObject, parsePairs, parsePayload, parseValue } from '../../protocol/index.ts';
import { type JsonObject, tryParse } from '../decoder.ts';
import { isLineProtocol, linePayloads } from './lines.ts';
import type { Translation, Upload } from './messages.ts';
import { payloadOf, stateMessage } from './messages.ts';

const FORM = /^[^\s=&,]+=[^\n]*$/;
const PART_NAME = /^content-disposition:[^\n]{0,200}?\bname="([^"]*)"/im;

/** Reads JSON, a form, a query string or line protocol. The content decides, because firmware and curl send any Content-Type. */
export function readBody(upload: Upload): Translation {
  const { body, query } = upload;
  if (isLineProtocol(body)) return { messages: linePayloads(upload).map((payload) => stateMessage(upload, payload)) };
  const extra = formFields(query);
  const hasQuery = Object.keys(extra).length > 0;
  const parsed = parsePayload(body);
  if (parsed === '' && !hasQuery)
    throw new LatticeError('READING_SCHEMA', 'The request has no body and no query string.');
  const json = typeof parsed === 'string' ? textFields(parsed) : parsed;
  if (hasQuery && Array.isArray(json))
    throw new LatticeError('READING_SCHEMA', 'Send fields in the query string or a list in the body, not both.');
  const fields = hasQuery ? { ...extra, ...(isObject(json) ? json : { value: json }) } : json;
  const payload = payloadOf(fields, fields === parsed ? body : undefined);
  return { messages: [stateMessage(upload, payload)], reply: 'ok' };
}

function textFields(text: string): unknown {
  if (text.startsWith('--') && PART_NAME.test(text)) return formFields(multipartAsForm(text));
  const pairs = text.includes('&') && FORM.test(text) && !/\s/.test(text) ? undefined : parsePairs(text);
  if (text === '' || (pairs === undefined && FORM.test(text))) return formFields(text);
  if (pairs !== undefined) return withNestedJson(pairs);
  if (typeof parseValue(text) !== 'string' || /^[+-]?\d[\d.,]* ?\D{1,6}$/.test(text)) return text;
  throw new LatticeError('READING_NOT_JSON', 'The body is not JSON, a form, line protocol or a number.');
}

/** Unlike a payload of pairs, a form may have only text. A name without `=` has no value, and is skipped. */
function formFields(form: string): JsonObject {
  const pairs = form.split('&').filter((pair) => pair.indexOf('=') > 0);
  const encoded = pairs.map((pair) =>
    pair.replace(/=.*/s, (value) => `=${value.slice(1).replace(/[\s=,;]/g, encodeURIComponent)}`),
  );
  const text = encoded.join('&');
  return withNestedJson(parsePairs(text) ?? Object.fromEntries(new URLSearchParams(text)));
}

/** Parses values such as the one in `data={"t":1}`. */
function withNestedJson(fields: JsonObject): JsonObject {
  const read = (value: unknown): unknown =>
    (typeof value === 'string' && value.startsWith('{') && tryParse(Buffer.from(value))) || value;
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, read(value)]));
}

/** Converts multipart/form-data, as from `curl -F`. Its first line is the boundary. */
function multipartAsForm(text: string): string {
  const parts = text.split(text.slice(0, text.search(/\r?\n/))).flatMap((part) => {
    const [name, blankAt] = [PART_NAME.exec(part)?.[1], part.search(/\n\r?\n/)];
    return name === undefined || blankAt < 0 ? [] : [[name, part.slice(blankAt).trim()] as [string, string]];
  });
  return new URLSearchParams(parts).toString();
}
