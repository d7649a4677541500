import { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { decodeMessage, encodeMessage, messageFault, type SwimMessage } from '../core/index.ts';

export type Content =
  | { kind: 'message'; message: SwimMessage }
  /** Sent only over a connection: the sender's UDP port. With isAsking, the receiver replies with its own. */
  | { kind: 'port'; port: number; isAsking: boolean }
  /** A discovery announcement with the sender's transport address. The sender may not be a member yet. */
  | { kind: 'here'; address: string; isAsking: boolean };

const KINDS = ['message', 'port', 'here'] as const satisfies readonly Content['kind'][];
const PORT_MAX = 65_535;
const ADDRESS_BYTES_MAX = 262;
const ADDRESS = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]+):\d{1,5}$/;

export function encodeContent(content: Content): Buffer {
  const kind = KINDS.indexOf(content.kind);
  if (content.kind === 'message') return Buffer.concat([Buffer.of(kind), encodeMessage(content.message)]);
  const writer = new ByteWriter();
  writer.byte(kind);
  writer.byte(content.isAsking ? 1 : 0);
  if (content.kind === 'port') writer.varint(content.port);
  else writer.text(content.address);
  return writer.written();
}

/** Throws MEMBERSHIP_MESSAGE_INVALID. */
export function decodeContent(bytes: Buffer): Content {
  const reader = new ByteReader(bytes, messageFault);
  const kind = reader.oneOf(KINDS);
  switch (kind) {
    case 'message':
      return { kind, message: decodeMessage(bytes.subarray(reader.at)) };
    case 'port': {
      const isAsking = reader.flag();
      const port = reader.varint(PORT_MAX);
      reader.expectEnd();
      if (port === 0) throw messageFault('Port 0.');
      return { kind, isAsking, port };
    }
    case 'here': {
      const isAsking = reader.flag();
      const address = reader.text(ADDRESS_BYTES_MAX);
      reader.expectEnd();
      if (!ADDRESS.test(address)) throw messageFault('Invalid address.');
      return { kind, isAsking, address };
    }
  }
}
