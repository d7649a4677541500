import { createSecureContext } from 'node:tls';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { readPem, type TlsFiles } from '../../base/files/index.ts';

export interface TlsMaterial {
  cert?: Buffer;
  key?: Buffer;
  ca?: Buffer;
}

/** Not cached, so that a renewed certificate applies from the next connection. Throws LINK_CERTIFICATE. */
export function readTlsFiles({ certFile, keyFile, caFile }: TlsFiles): TlsMaterial {
  const read = (file: string): Buffer => Buffer.from(readPem(file, 'LINK_CERTIFICATE'));
  const material = {
    ...(certFile === undefined ? {} : { cert: read(certFile) }),
    ...(keyFile === undefined ? {} : { key: read(keyFile) }),
    ...(caFile === undefined ? {} : { ca: read(caFile) }),
  };
  try {
    // Reports a mismatched key now, rather than as a socket error.
    createSecureContext(material);
  } catch (cause) {
    const files = [certFile, keyFile, caFile].filter((file) => file !== undefined).join(', ');
    throw new LatticeError('LINK_CERTIFICATE', `${files}: ${messageOf(cause)}.`, { cause });
  }
  return material;
}
