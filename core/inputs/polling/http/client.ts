import { type IncomingMessage, STATUS_CODES } from 'node:http';
import { unescape as percentDecoded } from 'node:querystring';
import { pipeline } from 'node:stream';
import { createBrotliDecompress, createUnzip, createZstdDecompress } from 'node:zlib';
import { codeOf, fetchFaultOf, LatticeError } from '../../../base/errors/index.ts';
import type { Clock } from '../../../base/time/index.ts';
import { httpStream, ResponseTooLarge, readBody } from '../../../net/http/request.ts';
import { READING_LIMITS, valuesOf } from '../../../protocol/index.ts';
import type { Connection, Poll } from '../descriptor.ts';
import { decodePoll } from '../message.ts';

interface HttpSettings {
  url: string;
  headers: string[];
}

/** The timeout covers the whole exchange, and the size is measured after decompression. */
const LIMITS = { timeoutMs: 10_000, redirectsMax: 3, bodyBytesMax: READING_LIMITS.payloadBytesMax };
/** A connection is not kept, so that the next poll cannot meet one that has died. */
const HEADERS = {
  connection: 'close',
  accept: 'application/json, */*;q=0.1',
  'accept-encoding': 'gzip',
  'user-agent': 'Lattice',
};
/** A user's own Accept-Encoding header, as copied from a browser, may ask for more than gzip. */
const DECODERS = [
  [/gzip|deflate/i, createUnzip],
  [/^br$/i, createBrotliDecompress],
  [/^zstd$/i, createZstdDecompress],
] as const;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);

export function httpConnection(clock: Clock, timeZone = () => 'UTC'): Connection<HttpSettings> {
  return {
    async read(settings) {
      const request = new AbortController();
      const late = (): void => request.abort(failure(`No complete response within ${LIMITS.timeoutMs / 1_000} s`));
      const timer = clock.setTimer(LIMITS.timeoutMs, late);
      let payload: Buffer;
      try {
        payload = await bodyOf(await get(settings, request.signal));
      } catch (error) {
        request.signal.throwIfAborted();
        if (error instanceof ResponseTooLarge) throw failure(`The response is over ${LIMITS.bodyBytesMax / 1_024} KiB`);
        throw codeOf(error) === 'POLL_FAILED' ? error : failure(`The request failed: ${fetchFaultOf(error)}`);
      } finally {
        timer.cancel();
      }
      return pollOf(payload, clock.wallMs(), timeZone());
    },
    close() {},
  };
}

async function get(settings: HttpSettings, signal: AbortSignal): Promise<IncomingMessage> {
  let url = new URL(settings.url);
  const headers: Record<string, string> = { ...HEADERS };
  const login = percentDecoded(`${url.username}:${url.password}`);
  if (login !== ':') headers['authorization'] = `Basic ${Buffer.from(login).toString('base64')}`;
  // A name keeps its case, which small devices compare. Of two that differ only in case, node:http sends the later one.
  for (const line of settings.headers)
    headers[line.slice(0, line.indexOf(':'))] = line.slice(line.indexOf(':') + 1).trim();
  for (let redirects = 0; redirects <= LIMITS.redirectsMax; redirects++) {
    const response = await httpStream(url.origin + url.pathname + url.search, { headers, signal });
    const { statusCode: status = 0 } = response;
    if (status < 300) return response;
    response.destroy();
    const next = REDIRECTS.has(status) ? URL.parse(response.headers.location ?? '', url.href) : null;
    if (next === null) throw failure(`The server answered ${status} ${STATUS_CODES[status] ?? ''}`.trim());
    // The operator chose the server, so it may not send the request, with its secrets, to another.
    if (next.origin !== url.origin && (url.port !== '' || next.origin !== `https://${url.hostname}`))
      throw failure(`The server redirects to another, ${next.origin}; to poll that one, set its URL`);
    url = next;
  }
  throw failure(`The server redirects more than ${LIMITS.redirectsMax} times`);
}

function bodyOf(response: IncomingMessage): Promise<Buffer> {
  const encoding = response.headers['content-encoding'] ?? '';
  const decoder = DECODERS.find(([names]) => names.test(encoding))?.[1]();
  return readBody(decoder ? pipeline(response, decoder, () => {}) : response, LIMITS.bodyBytesMax);
}

/** A response without readings is a failed poll rather than a dead letter. */
function pollOf(payload: Buffer, nowMs: number, timeZone: string): Poll {
  if (/^\s*</.test(payload.toString('utf8', 0, 200))) throw failure('The response is HTML or XML, not JSON');
  const readings = decodePoll(payload, nowMs, timeZone);
  if (readings.length === 0) throw failure('The response has no readings');
  return { values: Object.assign({}, ...readings.map(valuesOf)), errors: [], payload };
}

function failure(reason: string): LatticeError {
  return new LatticeError('POLL_FAILED', `${reason}.`);
}
