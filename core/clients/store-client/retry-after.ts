import { LatticeError } from '../../base/errors/index.ts';

/** Caps Retry-After, so that a wrong header cannot stop replication for days. */
const RETRY_AFTER_MS_MAX = 15 * 60_000;

/** STORE_UNREACHABLE from a server that said how long to wait. */
export class RetryLaterError extends LatticeError {
  readonly retryAfterMs: number;

  constructor(detail: string, retryAfterMs: number) {
    super('STORE_UNREACHABLE', detail);
    this.retryAfterMs = retryAfterMs;
  }
}

/**
 * The wait that a response asks for, in seconds or as a date (RFC 9110, 10.2.3); undefined if it asks for none.
 * A date is compared with the server's own `Date`, since the two clocks may differ.
 */
export function retryAfterMsOf(
  headers: { 'retry-after'?: string | undefined; date?: string | undefined },
  wallMs: number,
): number | undefined {
  const text = headers['retry-after'] ?? '';
  const waitMs = /^\d+$/.test(text) ? Number(text) * 1_000 : dateMs(text) - (dateMs(headers.date ?? '') || wallMs);
  return waitMs > 0 ? Math.min(waitMs, RETRY_AFTER_MS_MAX) : undefined;
}

/** NaN unless it is an HTTP date: Date.parse alone also accepts "1.5". */
function dateMs(text: string): number {
  // biome-ignore lint/style/noRestrictedGlobals: parses the given time and reads no clock
  return text.endsWith(' GMT') ? Date.parse(text) : Number.NaN;
}
