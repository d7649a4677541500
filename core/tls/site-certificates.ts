import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { LatticeError, messageOf } from '../errors/index.ts';
import {
  existsMirrored,
  isRefusedData,
  makePrivateDirectory,
  readMirrored,
  readProtectedFileSync,
  writeMirrored,
} from '../files/index.ts';
import { DAY_MS } from '../time/units.ts';
import { generateKeys, issueCertificate } from './certificates.ts';

const VALID_MS = 365 * DAY_MS;
const RENEW_BEFORE_MS = 120 * DAY_MS;

export const siteCaFile = (siteDir: string): string => join(siteDir, 'ca.crt');
const siteCaKeyFile = (siteDir: string): string => join(siteDir, 'ca.key');
/** The certificate, the CA and the private key in one file, so that a renewal replaces them atomically. */
export const serverFile = (siteDir: string): string => join(siteDir, 'server.pem');

/** The site's CA certificate and its key, as PEM. Throws CONFIG_UNREADABLE. */
export function readSiteAuthority(siteDir: string): { ca: string; caKey: string } {
  const read = (file: string): string => readMirrored(file).toString();
  try {
    return { ca: read(siteCaFile(siteDir)), caKey: read(siteCaKeyFile(siteDir)) };
  } catch (cause) {
    if (isRefusedData(cause)) throw cause;
    throw new LatticeError('CONFIG_UNREADABLE', `${messageOf(cause)}.`, { cause });
  }
}

/**
 * Issues this machine's server certificate unless the present one covers every host and is far from expiry. Creates the CA if the
 * folder has none. Resolves with whether it issued one.
 */
export async function renewServerCertificate(
  siteDir: string,
  hosts: readonly string[],
  nowMs: number,
): Promise<boolean> {
  const saved = existsMirrored(siteCaFile(siteDir)) ? readSiteAuthority(siteDir) : undefined;
  if (saved !== undefined && isCurrent(serverFile(siteDir), saved.ca, hosts, nowMs)) return false;
  const authority = saved ?? { caKey: generateKeys().privateKey };
  const { publicKey, privateKey } = generateKeys();
  const { ca, cert } = await issueCertificate({
    ...authority,
    unit: 'servers',
    name: 'Lattice server',
    hosts,
    publicKey,
    notAfterMs: nowMs + VALID_MS,
  });
  if (saved === undefined) {
    await makePrivateDirectory(siteDir);
    // Write the key first and the certificate last, because the certificate's presence marks the CA as complete.
    await writeMirrored(siteCaKeyFile(siteDir), authority.caKey);
    await writeMirrored(siteCaFile(siteDir), ca, { isPlain: true });
  }
  await writeMirrored(serverFile(siteDir), `${cert}${ca.trim()}\n${privateKey}`);
  return true;
}

export function coversHost(certificate: X509Certificate, host: string): boolean {
  try {
    return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
  } catch {
    // Node throws for a host that OpenSSL cannot parse, such as an IPv6 address with a zone.
    return false;
  }
}

function isCurrent(file: string, ca: string, hosts: readonly string[], nowMs: number): boolean {
  try {
    const certificate = new X509Certificate(readProtectedFileSync(file));
    return (
      certificate.checkIssued(new X509Certificate(ca)) &&
      certificate.validToDate.getTime() - nowMs > RENEW_BEFORE_MS &&
      hosts.every((host) => coversHost(certificate, host))
    );
  } catch {
    return false;
  }
}
