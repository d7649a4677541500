import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import type { TlsFiles } from '../../base/files/index.ts';

/** A device's TLS settings, as PEM. */
export interface DeviceTls {
  /** The only CAs that may sign a broker's certificate. Default: the public CAs. */
  ca?: string | undefined;
  /** The client certificate and its private key. */
  cert?: string | undefined;
  key?: string | undefined;
}

/** Reads what is not `given`. Parses each part, because Node ignores a CA that is not PEM. Throws CONFIG_UNREADABLE and CONFIG_INVALID. */
export function readDeviceTls({ caFile, certFile, keyFile }: TlsFiles, given: DeviceTls = {}): DeviceTls {
  const certificateOf = (pem: string): X509Certificate => new X509Certificate(pem);
  const ca = readPem(given.ca, caFile, 'certificate', certificateOf);
  const cert = readPem(given.cert, certFile, 'certificate', certificateOf);
  const key = readPem(given.key, keyFile, 'private key without a passphrase', createPrivateKey);
  if ((cert === undefined) !== (key === undefined)) {
    throw new LatticeError('CONFIG_INVALID', 'A client certificate and its key must be given together.');
  }
  if (cert !== undefined && key !== undefined && !certificateOf(cert).checkPrivateKey(createPrivateKey(key))) {
    throw new LatticeError(
      'CONFIG_INVALID',
      `${keyFile ?? 'The key'} is not the key of the certificate${certFile ? ` in ${certFile}` : ''}.`,
    );
  }
  return { ca, cert, key };
}

function readPem(
  given: string | undefined,
  file: string | undefined,
  expected: string,
  parse: (pem: string) => unknown,
): string | undefined {
  let pem = given;
  try {
    if (file !== undefined) pem ??= readFileSync(file, 'utf8');
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
  }
  try {
    if (pem !== undefined) parse(pem);
  } catch (cause) {
    throw new LatticeError(
      'CONFIG_INVALID',
      `${given === undefined ? file : 'A TLS option'} does not contain a PEM ${expected}.`,
      { cause },
    );
  }
  return pem;
}
