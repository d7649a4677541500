import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';

const gunzipBuffer = promisify(gunzip);

export class BodyError extends Error {
  readonly statusCode: number;

  constructor(statusCode: number, message: string) {
    super(message);
    this.statusCode = statusCode;
  }
}

/** Decompresses the body if needed; `bytesMax` limits the decompressed size. */
export async function unpack(body: Buffer, encoding: string | undefined, bytesMax: number): Promise<Buffer> {
  const name = encoding?.toLowerCase() || 'identity';
  if (name === 'identity') return body;
  if (name !== 'gzip') throw new BodyError(415, `content encoding not supported: ${encoding}`);
  try {
    return await gunzipBuffer(body, { maxOutputLength: bytesMax });
  } catch (cause) {
    const isTooLarge = (cause as { code?: string }).code === 'ERR_BUFFER_TOO_LARGE';
    throw isTooLarge ? new BodyError(413, 'Request Entity Too Large') : new BodyError(400, 'the body is not gzip');
  }
}
