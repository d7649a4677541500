import { X509Certificate } from 'node:crypto';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { systemClock } from '../../base/time/index.ts';
import { isTlsUrl } from '../../net/index.ts';
import { certificateError } from '../tls/index.ts';

/** CONNACK return codes of MQTT 3.1.1, section 3.2.2.3. */
const SERVER_UNAVAILABLE = 3;
const BAD_CREDENTIALS = 4;
const NOT_AUTHORIZED = 5;

/** Whether the broker is up but refusing clients: it is draining or at its connection limit. */
export function isTurnedAway(error: Error): boolean {
  return codeOf(error) === SERVER_UNAVAILABLE;
}

/** Maps a connect failure to AUTH_FAILED, CERTIFICATE_INVALID or UNREACHABLE. `cert` is the client's certificate. */
export function connectError(
  error: Error,
  broker: string,
  { cert, nowMs = systemClock.wallMs() }: { cert?: string | undefined; nowMs?: number } = {},
): LatticeError {
  const code = codeOf(error);
  if (code === BAD_CREDENTIALS || code === NOT_AUTHORIZED) {
    const what = cert !== undefined && isTlsUrl(broker) ? certificateFault(cert, nowMs) : 'the username or password';
    return new LatticeError('AUTH_FAILED', `${broker} rejected ${what}.`, { cause: error });
  }
  const invalid = certificateError(error, broker, nowMs);
  if (invalid !== undefined) return invalid;
  // Node gives an AggregateError with no message when all of a host's addresses refuse.
  return new LatticeError('UNREACHABLE', `${broker}: ${messageOf(error) || String(code ?? 'no response')}.`, {
    cause: error,
  });
}

/** Guesses why a certificate was rejected: an MQTT 3.1.1 CONNACK carries no reason, and the device's clock may be wrong. */
function certificateFault(cert: string, nowMs: number): string {
  const { validToDate } = new X509Certificate(cert);
  const day = validToDate.toISOString().slice(0, 10);
  return validToDate.getTime() < nowMs
    ? `the client certificate, which expired on ${day}`
    : `the client certificate (valid until ${day}); it may be revoked or another site's, see the broker's log`;
}

function codeOf(error: Error): unknown {
  return 'code' in error ? error.code : undefined;
}
