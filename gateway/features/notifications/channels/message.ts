import { unescape as decode } from 'node:querystring';
import type { Notification } from '../facts.ts';

export const TIMEOUT_MS = 10_000;
/** Marks a notification about a problem of the site itself. It goes in the `when` field, which otherwise holds a rule's condition. */
export const SITE_PROBLEM = 'site problem';

/** A failed notification. Read-only users see its message, which must not contain a URL, a host or the server's response. */
export class DeliveryError extends Error {
  /** True if the delivery must not be retried. */
  readonly isFinal: boolean;
  readonly retryAfterMs: number;
  readonly httpStatus: number | undefined;

  constructor(reason: string, isFinal = false, retryAfterMs = 0, httpStatus?: number) {
    super(reason);
    this.httpStatus = httpStatus;
    this.isFinal = isFinal;
    this.retryAfterMs = retryAfterMs;
  }
}

/** The error codes of a connection that was never established. */
const NOT_CONNECTED = /UNREACH|ENETDOWN|ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EDNS|CONNECT_TIMEOUT/;

/** The destination did not respond to this machine. Another one may still reach it. */
export class NoResponse extends DeliveryError {
  readonly mayHaveArrived: boolean;

  constructor(reason: string, code = '') {
    super(reason);
    this.mayHaveArrived = !NOT_CONNECTED.test(code);
  }
}

/** A notification with optional human-readable versions of its fields in `words`. Webhooks omit `words` and `facts` from their JSON payload. */
export type Worded = Notification & {
  words?: Record<'rule' | 'device' | 'when' | 'text' | 'since', string> & { isStillFiring?: boolean };
  /** Set for an automation's report, which is no alarm. Also omitted from JSON. */
  isRoutine?: boolean;
};

/** The user and password of a URL. An invalid `%` escape is kept literally. */
export function loginOf({ username, password }: URL): { user: string; pass: string } | undefined {
  return username === '' && password === '' ? undefined : { user: decode(username), pass: decode(password) };
}

/** Explains a TLS error code from Node.js; undefined for other codes. `howToTrust` is the remedy for an unknown issuer. */
export function connectionFault(code: string, howToTrust: string): string | undefined {
  if (code === 'TRIAL_COPY') return 'a trial copy notifies nobody';
  if (/SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)/.test(code))
    return `the certificate is not trusted; ${howToTrust}`;
  if (/CERT_(?:HAS_EXPIRED|NOT_YET_VALID)/.test(code)) return "the certificate is not valid at this node's time";
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return 'the certificate is for another host name';
  if (/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code))
    return "the port does not start with TLS; check the URL's scheme";
  return undefined;
}
