import { X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';
import { LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { systemClock } from '../../../core/time/index.ts';
import { fingerprintOf, generateKeys } from '../../../core/tls/index.ts';
import { issueDeviceCertificate } from '../../../gateway/admin/device-certificates.ts';
import { isContext } from '../../clients/contexts.ts';
import { type CertificateFiles, prepareCertificateFiles } from './certificate-files.ts';

export interface CertificateOptions {
  data: string;
  certificate?: boolean;
  validDays?: number;
  /** A folder, or `-` to print. */
  out?: string;
}

export interface DeviceCertificate {
  cert: string;
  key: string;
  ca: string;
  fingerprint: string;
  expiresAt: string;
  expiresMs: number;
  /** Undefined to print the PEM text instead of writing files. */
  files: CertificateFiles | undefined;
}

/** Ten years by default, because devices cannot renew a certificate themselves. */
const VALID_DAYS = 3_650;

/** Issues a certificate if the options ask for one. Call it before changing the account, so that a failure changes nothing. */
export async function requestCertificate(
  { data, certificate, validDays, out }: CertificateOptions,
  endpoints: Endpoints,
  { device, issue }: { device: string; issue: number },
): Promise<DeviceCertificate | undefined> {
  if (!certificate) {
    if (validDays === undefined && out === undefined) return undefined;
    throw new LatticeError('USAGE', '--valid-days and --out need --certificate.');
  }
  const { ca } = endpoints;
  if (ca === undefined) {
    throw new LatticeError('USAGE', 'This mesh has no site CA. It creates one at its next start.');
  }
  const files = out === '-' ? undefined : await prepareCertificateFiles(out ?? '.', device);
  // The private key never leaves this machine.
  const { publicKey, privateKey } = generateKeys();
  const request = { device, issue, publicKey, validDays: validDays ?? VALID_DAYS };
  const { cert } = isContext(data)
    ? await callGateways(endpoints, ADMIN.deviceCertificate, { body: request })
    : await issueDeviceCertificate(resolve(data), request, systemClock.wallMs());
  const { validToDate } = new X509Certificate(cert);
  const expiry = { expiresAt: validToDate.toISOString(), expiresMs: validToDate.getTime() };
  return { cert, key: privateKey, ca, fingerprint: fingerprintOf(cert), ...expiry, files };
}
