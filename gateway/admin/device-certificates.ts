import { X509Certificate } from 'node:crypto';
import { LatticeError } from '../../core/base/errors/index.ts';
import { DAY_MS } from '../../core/base/time/units.ts';
import type { Output } from '../../core/clients/gateway-client/index.ts';
import { fingerprintOf, issueCertificate, readSiteAuthority } from '../../core/net/tls/index.ts';
import type { ADMIN } from '../../core/operations/admin.ts';
import { siteDirOf } from '../../core/site/local-mesh/index.ts';

export interface DeviceCertificate {
  cert: string;
  fingerprint: string;
  expiresAt: string;
  expiresMs: number;
}

/** Throws USAGE, CONFIG_UNREADABLE. */
export async function issueDeviceCertificate(
  meshDir: string | undefined,
  { device, issue, publicKey, validDays }: Output<typeof ADMIN.deviceCertificate, 'body'>,
  nowMs: number,
): Promise<DeviceCertificate> {
  if (meshDir === undefined) throw new LatticeError('USAGE', 'A site with hand-written configurations has no CA.');
  const subject = { unit: 'devices', name: device, issue, publicKey, notAfterMs: nowMs + validDays * DAY_MS } as const;
  const { cert } = await issueCertificate({ ...readSiteAuthority(siteDirOf(meshDir)), ...subject });
  const { validToDate } = new X509Certificate(cert);
  return {
    cert,
    fingerprint: fingerprintOf(cert),
    expiresAt: validToDate.toISOString(),
    expiresMs: validToDate.getTime(),
  };
}
