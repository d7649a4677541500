import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { isIP, isIPv4 } from 'node:net';
import { join } from 'node:path';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import {
  existsMirrored,
  isRefusedData,
  makePrivateDirectory,
  readMirrored,
  readProtectedFileSync,
  writeMirrored,
} from '../../base/files/index.ts';
import { DAY_MS } from '../../base/time/units.ts';
import { generateKeys, issueCertificate } from './certificates.ts';

const VALID_MS = 365 * DAY_MS;
const RENEW_BEFORE_MS = 120 * DAY_MS;

export const siteCaFile = (siteDir: string): string => join(siteDir, 'ca.crt');
const siteCaKeyFile = (siteDir: string): string => join(siteDir, 'ca.key');
/** The certificate, the CA and the private key in one file, so that a renewal replaces them atomically. */
export const serverFile = (siteDir: string): string => join(siteDir, 'server.pem');
/** The same with an RSA key, for clients that lack ECDSA. */
export const rsaServerFile = (siteDir: string): string => join(siteDir, 'server-rsa.pem');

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

/** The private key of this machine's server certificate, as PEM. A new key if there is no readable certificate. */
export function presentServerKey(siteDir: string): string {
  try {
    return String(createPrivateKey(readMirrored(serverFile(siteDir))).export({ type: 'pkcs8', format: 'pem' }));
  } catch {
    return generateKeys().privateKey;
  }
}

/**
 * Issues this machine's server certificate unless the present one has that key, covers every host and is far from expiry. Creates the
 * CA if the folder has none. Resolves with whether it issued one.
 */
export async function renewServerCertificate(
  siteDir: string,
  hosts: readonly string[],
  nowMs: number,
  privateKey: string = presentServerKey(siteDir),
  file: string = serverFile(siteDir),
): Promise<boolean> {
  const saved = existsMirrored(siteCaFile(siteDir)) ? readSiteAuthority(siteDir) : undefined;
  if (saved !== undefined && isCurrent(file, saved.ca, privateKey, hosts, nowMs)) return false;
  const authority = saved ?? { caKey: generateKeys().privateKey };
  const publicKey = String(createPublicKey(privateKey).export({ type: 'spki', format: 'pem' }));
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
  await writeMirrored(file, `${cert}${ca.trim()}\n${privateKey}`);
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

function isCurrent(file: string, ca: string, key: string, hosts: readonly string[], nowMs: number): boolean {
  try {
    const certificate = new X509Certificate(readProtectedFileSync(file));
    return (
      certificate.checkIssued(new X509Certificate(ca)) &&
      certificate.checkPrivateKey(createPrivateKey(key)) &&
      certificate.validToDate.getTime() - nowMs > RENEW_BEFORE_MS &&
      hosts.every((host) => coversHost(certificate, host)) &&
      hosts.filter(isIPv4).every((address) => certificate.checkHost(address))
    );
  } catch {
    return false;
  }
}
