import { LatticeError } from '../../../core/errors/index.ts';

export const LINK_PROTOCOL_VERSION = 6;
/** Once a version is released, keep it in the range and send newer frames only where the handshake chose their version. */
export const LINK_PROTOCOL_VERSIONS = { min: LINK_PROTOCOL_VERSION, max: LINK_PROTOCOL_VERSION };

export function linkProtocolError(detail: string, cause?: unknown): LatticeError {
  return new LatticeError('LINK_PROTOCOL', detail, cause === undefined ? undefined : { cause });
}
