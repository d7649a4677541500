import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { LatticeError, messageOf } from '../../errors/index.ts';
import type { TlsFiles } from '../../files/index.ts';

/** A device's TLS settings, as PEM. */
export interface DeviceTls {
  /** The only CAs that may sign a broker's certificate. Default: the public CAs. */
  ca?: string | undefined;
  /** The client certificate and its private key. */
  cert?: string | undefined;
  key?: string | undefined;
}

/** Parses each file, because Node ignores a CA that is not PEM. Throws CONFIG_UNREADABLE and CONFIG_INVALID. */
export function readDeviceTls({ caFile, certFile, keyFile }: TlsFiles): DeviceTls {
  const certificateOf = (pem: string): X509Certificate => new X509Certificate(pem);
  const ca = readPem(caFile, 'certificate', certificateOf);
  const cert = readPem(certFile, 'certificate', certificateOf);
  const key = readPem(keyFile, 'private key without a passphrase', createPrivateKey);
  if ((cert === undefined) !== (key === undefined)) {
    throw new LatticeError('CONFIG_INVALID', 'A client certificate and its key must be given together.');
  }
  if (cert !== undefined && key !== undefined && !certificateOf(cert).checkPrivateKey(createPrivateKey(key))) {
    throw new LatticeError('CONFIG_INVALID', `${keyFile} is not the key of the certificate in ${certFile}.`);
  }
  return { ca, cert, key };
}

function readPem(file: string | undefined, expected: string, parse: (pem: string) => unknown): string | undefined {
  if (file === undefined) return undefined;
  let pem: string;
  try {
    pem = readFileSync(file, 'utf8');
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
  try {
    parse(pem);
  } catch (cause) {
    throw new LatticeError('CONFIG_INVALID', `${file} does not contain a PEM ${expected}.`, { cause });
  }
  return pem;
}
