export interface PlainHead {
  /** The query string, without `?`. */
  query: string;
  authorization: string;
  contentLength: number;
}

const REQUEST_LINE = /^POST \/write\?([!-~]*) HTTP\/1\.1$/;
const HEADER = /^([a-z-]+):[ \t]*([ -~]*?)[ \t]*$/i;
/** Headers that do not affect a write. Any unknown header sends the request to the HTTP server. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  ...['host', 'user-agent', 'accept', 'accept-encoding', 'accept-language', 'content-type', 'date'],
]);
const DIGITS = /^\d{1,9}$/;

/** Parses a request head, given without its final blank line. Undefined unless it is a plain write. */
export function plainHead(text: string): PlainHead | undefined {
  const [first = '', ...lines] = text.split('\r\n');
  const query = REQUEST_LINE.exec(first)?.[1];
  if (query === undefined) return undefined;
  const known = new Map<string, string>();
  for (const line of lines) {
    const [, name, value] = HEADER.exec(line) ?? [];
    if (name === undefined || value === undefined) return undefined;
    const key = name.toLowerCase();
    if (WITHOUT_EFFECT.has(key)) continue;
    if (known.has(key)) return undefined;
    known.set(key, value);
  }
  const authorization = known.get('authorization');
  const length = known.get('content-length');
  const isKept = (known.get('connection') ?? 'keep-alive').toLowerCase() === 'keep-alive';
  for (const key of ['authorization', 'content-length', 'connection']) known.delete(key);
  if (authorization === undefined || length === undefined || !DIGITS.test(length) || !isKept || known.size > 0) {
    return undefined;
  }
  return { query, authorization, contentLength: Number(length) };
}
