import { X509Certificate } from 'node:crypto';
import { constants, existsSync, readFileSync } from 'node:fs';
import { access, mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { deviceOfCertificate } from '../../../core/device/tls/index.ts';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { type TlsFiles, writeFileAtomic } from '../../../core/files/index.ts';

export type CertificateFiles = Record<keyof TlsFiles, string>;

export function certificateFileNames(device: string): CertificateFiles {
  return { certFile: `${device}.crt`, keyFile: `${device}.key`, caFile: `${device}.ca.crt` };
}

/**
 * Creates the folder, and checks that the files can be written without replacing anything but the device's earlier
 * certificate. Throws USAGE and REFUSED_FOR_SAFETY.
 */
export async function prepareCertificateFiles(folder: string, device: string): Promise<CertificateFiles> {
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
