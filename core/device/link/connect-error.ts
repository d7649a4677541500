import { X509Certificate } from 'node:crypto';
import { LatticeError, messageOf } from '../../errors/index.ts';
import { isTlsUrl } from '../../net/index.ts';
import { systemClock } from '../../time/index.ts';
import { certificateError } from '../tls/index.ts';

/** CONNACK return codes of MQTT 3.1.1, section 3.2.2.3. */
const SERVER_UNAVAILABLE = 3;
const BAD_CREDENTIALS = 4;
const NOT_AUTHORIZED = 5;

/** Whether the broker is there and takes no clients: it drains, or has as many as it may have. */
export function isTurnedAway(error: Error): boolean {
  return codeOf(error) === SERVER_UNAVAILABLE;
}

/** Why there is no connection: AUTH_FAILED, CERTIFICATE_INVALID or UNREACHABLE. `cert` is the client's certificate. */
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
  // Node gives an AggregateError without a text when every address of a host refused.
  return new LatticeError('UNREACHABLE', `${broker}: ${messageOf(error) || String(code ?? 'no response')}.`, {
    cause: error,
  });
}

/** An MQTT 3.1.1 CONNACK carries no reason, and the device's clock may be wrong. */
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
