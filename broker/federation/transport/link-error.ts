import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { isTlsError } from '../../../core/net/links/index.ts';

/** The failure of a link's stream as LINK_CERTIFICATE when the two ends do not trust each other, and LINK_DOWN otherwise. */
export function linkError(cause: unknown): LatticeError {
  const code = isTlsError(cause) ? 'LINK_CERTIFICATE' : 'LINK_DOWN';
  return new LatticeError(code, `${messageOf(cause)}.`, { cause });
}
