import { LatticeError, messageOf } from '../../base/errors/index.ts';

/** OpenSSL's verification errors for a chain that does not end at a trusted CA. */
const UNTRUSTED = /^(UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|(DEPTH_ZERO_)?SELF_SIGNED|CERT_(SIGNATURE_FAILURE|UNTRUSTED))/;

/** Explains a TLS handshake that failed because of a certificate; undefined for any other error. */
export function certificateError(error: unknown, url: string, nowMs: number): LatticeError | undefined {
  const reason = reasonOf(error, nowMs);
  return reason === undefined
    ? undefined
    : new LatticeError('CERTIFICATE_INVALID', `${url} ${reason}.`, { cause: error });
}

function reasonOf(error: unknown, nowMs: number): string | undefined {
  const clock = (): string =>
    `this device's clock says ${Intl.DateTimeFormat('en-CA', { timeZone: 'UTC' }).format(nowMs)}`;
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  if (UNTRUSTED.test(code)) return "has a certificate that this device's CA did not sign (wrong CA, or another site)";
  if (/^ERR_SSL_.*ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(code)) return `refused the client certificate (${code})`;
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return `has an expired certificate; ${clock()}`;
    case 'CERT_NOT_YET_VALID':
      return `has a certificate that is not valid yet; ${clock()}`;
    case 'INVALID_PURPOSE':
      return 'has a certificate that is not a server certificate';
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return `has a certificate for another host: ${messageOf(error)}`;
    default:
      return undefined;
  }
}
