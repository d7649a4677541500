import { randomBytes } from 'node:crypto';
import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { propertiesEnd } from '../../properties/index.ts';

/*
 * Closing the connection over an oversized PUBLISH would make its sender resend it for ever. Instead its payload is skipped as it arrives,
 * and a stub takes its place in the stream: the same topic, packet id and properties, with MARK and the size as the payload.
 */

/** The start of a packet that is read to build its stub. */
export const HEAD_BYTES = 4_096;
const MARK = randomBytes(16);

export function payloadAt(publish: Buffer, bodyAt: number, isMqtt5: boolean): number {
  const idEnd = bodyAt + 2 + publish.readUInt16BE(bodyAt) + ((publish[0] as number) & 0b110 ? 2 : 0);
  return isMqtt5 ? propertiesEnd(publish, idEnd) : idEnd;
}

/** Rebuilds a PUBLISH with another payload: a shortened one, or else a stub's. A stub's retain flag keeps it off the fast path. */
export function rebuilt(head: Buffer, bodyAt: number, packetBytes: number, payload?: Buffer): Buffer {
  const packet = new ByteWriter();
  packet.byte((head[0] as number) | (payload ? 0 : 1));
  packet.sized(
    Buffer.concat([head.subarray(bodyAt), ...(payload ? [payload] : [MARK, Buffer.from(`${packetBytes}`)])]),
  );
  return packet.written();
}

/** The size of the packet that a stub replaced; undefined for any other payload. */
export function skippedBytes(payload: Buffer): number | undefined {
  const isStub = payload?.length > MARK.length && payload[0] === MARK[0] && MARK.compare(payload, 0, MARK.length) === 0;
  return isStub ? Number(payload.toString('latin1', MARK.length)) : undefined;
}
