import { errnoOf } from '../../base/errors/index.ts';

/** The codes of OpenSSL and Node (see "X509 certificate error codes" in Node's documentation). */
const TLS_ERROR =
  /^(ERR_TLS|ERR_SSL|CERT_|CRL_|DEPTH_ZERO|HOSTNAME_MISMATCH|INVALID_(CA|PURPOSE)|SELF_SIGNED|UNABLE_TO_)/;

/** Whether a socket failed in TLS or certificate verification, rather than in the network. */
export function isTlsError(error: unknown): boolean {
  return TLS_ERROR.test(errnoOf(error) ?? '');
}
