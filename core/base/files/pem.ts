import { decodeText } from '../bytes/index.ts';
import { type ErrorCode, LatticeError, messageOf } from '../errors/index.ts';
import { readMirrored } from './mirrored-file.ts';

export interface TlsFiles {
  caFile?: string | undefined;
  certFile?: string | undefined;
  keyFile?: string | undefined;
}

/** Throws `code` if the file is unreadable or not PEM, which Node.js would silently accept as a CA. */
export function readPem(file: string, code: ErrorCode = 'CERTIFICATE_INVALID'): string {
  try {
    const text = decodeText(readMirrored(file));
    if (!text.includes('-----BEGIN ')) throw new Error('it is not in PEM format');
    return text;
  } catch (cause) {
    throw new LatticeError(code, `Cannot read ${file}: ${messageOf(cause)}.`, { cause });
  }
}

/** Each certificate of a bundle, without any private key in it. */
export function certificatesIn(pem: string): string[] {
  return (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map((each) => `${each}\n`);
}
