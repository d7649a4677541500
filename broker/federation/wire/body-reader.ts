import { ByteReader } from '../../../core/base/bytes/index.ts';
import { linkProtocolError } from './protocol.ts';

/** Throws LINK_PROTOCOL on malformed input. */
export class BodyReader extends ByteReader {
  constructor(body: Buffer, at = 0) {
    super(body, linkProtocolError, at);
  }
}
