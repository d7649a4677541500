import { createSecureContext } from 'node:tls';
import { LatticeError, messageOf } from '../../errors/index.ts';
import { readMirrored } from '../../files/index.ts';

/** Paths of PEM files. */
export interface TlsFiles {
  certFile?: string | undefined;
  keyFile?: string | undefined;
  caFile?: string | undefined;
}

export interface TlsMaterial {
  cert?: Buffer;
  key?: Buffer;
  ca?: Buffer;
}

/** Reads the files, each time anew: a certificate that was renewed counts from the next connection on. Throws LINK_CERTIFICATE. */
export function readTlsFiles({ certFile, keyFile, caFile }: TlsFiles): TlsMaterial {
  const material = {
    ...(certFile === undefined ? {} : { cert: read(certFile) }),
    ...(keyFile === undefined ? {} : { key: read(keyFile) }),
    ...(caFile === undefined ? {} : { ca: read(caFile) }),
  };
  try {
    // A file that is no PEM, or a key of another certificate, shows here and not in an event of some socket.
    createSecureContext(material);
  } catch (cause) {
    const files = [certFile, keyFile, caFile].filter((file) => file !== undefined).join(', ');
    throw new LatticeError('LINK_CERTIFICATE', `${files}: ${messageOf(cause)}.`, { cause });
  }
  return material;
}

function read(file: string): Buffer {
  try {
    return readMirrored(file);
  } catch (cause) {
    throw new LatticeError('LINK_CERTIFICATE', `${file} cannot be read: ${messageOf(cause)}.`, { cause });
  }
}
