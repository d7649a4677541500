import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { Answer } from '../../core/clients/store-client/index.ts';

const lineErrorSchema = z.object({ error_message: z.string() });

/** `error`: InfluxDB 1 and GreptimeDB; with `data`, InfluxDB 3. `code` and `message`: the v2 API and QuestDB. */
const bodySchema = z.object({
  error: z.string().optional(),
  message: z.string().optional(),
  code: z.unknown().optional(),
  data: z.unknown().optional(),
});

const parse = (body: string): z.output<typeof bodySchema> => bodySchema.safeParse(tryParseJson(body)).data ?? {};

const REASON_LENGTH_MAX = 500;
const HTML = /^\s*</;
/** VictoriaMetrics begins each error with the client's port and the request. */
const REQUEST_ECHO = /^remoteAddr: .*?; requestURI: \S*; /;

export function reasonOf(body: string): string {
  const { error, message, data } = parse(body);
  const detail = lineErrorSchema.safeParse(Array.isArray(data) ? data[0] : data).data?.error_message;
  const title = HTML.test(body) ? /<title>([^<]+)/i.exec(body)?.[1] : undefined;
  const summary = error ?? message ?? title ?? body.replace(REQUEST_ECHO, '');
  return cleanReason(detail === undefined ? summary : `${summary}: ${detail}`);
}

/** A server's text as one short line. */
export function cleanReason(text: string): string {
  const reason = text.trim().slice(0, REASON_LENGTH_MAX);
  return reason.replace(/\p{Cc}+/gu, ' ') || 'no reason given';
}

export const codeIn = (body: string): unknown => parse(body).code;

/** Whether a store rejected a point for being older than its retention. Each engine and version has its own words for it. */
export const isBeyondRetention = (reason: string): boolean =>
  /(?:beyond|outside) (?:of )?(?:the |VictoriaMetrics' )?retention/i.test(reason);

/** How InfluxDB 2 and 3, QuestDB and GreptimeDB describe a fault in the lines. "Column 7" is a position in some parser's input. */
const POINT_FAULT =
  /unable to parse '|partial write|line protocol|write_lp|field type|schema conflict|series key|\bcolumns?\b(?! \d)|number of (tables|fields)/i;
/** InfluxDB 3 reports its database limit as an error in each line, but the points are not at fault. */
const DATABASE_LIMIT = /Adding a new database would exceed/;

/**
 * Whether the database itself rejected some points of a write. When in doubt, returns false: a wrong false keeps readings in the
 * buffer, while a wrong true turns all of them into dead letters.
 *
 * The HTTP status alone is not enough. Proxies send 400 and 413 too, VictoriaMetrics answers a wrong path with 400, and InfluxDB
 * 2 and 3 use 400 for a missing organization, a bad database name and overload. Nor is `X-Influxdb-Version`: InfluxDB 3 omits it.
 */
export function rejectsPoints({ status, body, isFromInflux }: Answer): boolean {
  if (![400, 413, 422].includes(status) || HTML.test(body)) return false;
  const { error, code, data } = parse(body);
  const reason = reasonOf(body);
  if (status === 413) return isFromInflux || code === 'request too large' || reason.startsWith('max request size (');
  if (DATABASE_LIMIT.test(reason)) return false;
  if (status === 422 && code === 'unprocessable entity') return true;
  const isPointFault = POINT_FAULT.test(reason) || isBeyondRetention(reason);
  if (code === 'invalid' || data !== undefined) return isPointFault;
  return isFromInflux || (error !== undefined && isPointFault);
}
