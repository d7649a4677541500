import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { isTlsError } from '../../../core/net/links/index.ts';

export function linkError(cause: unknown): LatticeError {
  const code = isTlsError(cause) ? 'LINK_CERTIFICATE' : 'LINK_DOWN';
  return new LatticeError(code, `${messageOf(cause)}.`, { cause });
}
