import { LatticeError } from '../../../core/base/errors/index.ts';

export function linkProtocolError(detail: string, cause?: unknown): LatticeError {
  return new LatticeError('LINK_PROTOCOL', detail, cause === undefined ? undefined : { cause });
}
