import { X509Certificate } from 'node:crypto';
import { constants, existsSync, readFileSync } from 'node:fs';
import { access, mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type TlsFiles, writeFileAtomic } from '../../../core/base/files/index.ts';
import { deviceOfCertificate } from '../../../core/device/tls/index.ts';
import { generateKeys } from '../../../core/net/tls/index.ts';

type CertificateFiles = Record<keyof TlsFiles, string>;

export interface CertificateOptions {
  certificate?: boolean;
  validDays?: number;
  /** A folder, or `-` to print. */
  out?: string;
}

export interface CertificateRequest {
  request: { publicKey: string; validDays: number | undefined };
  /** The private key, which never leaves this machine. */
  key: string;
  /** Undefined to print the PEM text instead of writing files. */
  files: CertificateFiles | undefined;
}

export function checkCertificateOptions({ certificate, validDays, out }: CertificateOptions): void {
  if (!certificate && (validDays ?? out) !== undefined)
    throw new LatticeError('USAGE', '--valid-days and --out need --certificate.');
}

/** Undefined unless the options ask for a certificate. Call it before changing the account, so that a failure changes nothing. */
export async function certificateRequest(
  { certificate, validDays, out = '.' }: CertificateOptions,
  device: string,
): Promise<CertificateRequest | undefined> {
  if (!certificate) return undefined;
  const files = out === '-' ? undefined : await prepareCertificateFiles(out, device);
  const { publicKey, privateKey } = generateKeys();
  return { request: { publicKey, validDays }, key: privateKey, files };
}

export function certificateFileNames(device: string): CertificateFiles {
  return { certFile: `${device}.crt`, keyFile: `${device}.key`, caFile: `${device}.ca.crt` };
}

/**
 * Creates the folder, and checks that the files can be written without replacing anything but the device's earlier
 * certificate. Throws USAGE and REFUSED_FOR_SAFETY.
 */
async function prepareCertificateFiles(folder: string, device: string): Promise<CertificateFiles> {
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await access(folder, constants.W_OK);
  } catch (cause) {
    throw new LatticeError('USAGE', `--out: ${messageOf(cause)}.`, { cause });
  }
  const { certFile, keyFile, caFile } = certificateFileNames(resolve(folder, device));
  const taken = [certFile, keyFile, caFile].find((file) => existsSync(file));
  if (taken !== undefined && deviceIn(certFile) !== device) {
    const detail = `${taken} exists and does not belong to a certificate of ${device}; choose another folder with --out.`;
    throw new LatticeError('REFUSED_FOR_SAFETY', detail);
  }
  return { certFile, keyFile, caFile };
}

export async function writeCertificateFiles(
  files: CertificateFiles,
  { cert, key, ca }: Record<'cert' | 'key' | 'ca', string>,
): Promise<void> {
  await writeFileAtomic(files.certFile, cert, 0o644);
  await writeFileAtomic(files.keyFile, key);
  await writeFileAtomic(files.caFile, ca, 0o644);
}

function deviceIn(file: string): string | undefined {
  try {
    return deviceOfCertificate(new X509Certificate(readFileSync(file)))?.name;
  } catch {
    return undefined;
  }
}
