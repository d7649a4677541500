import { createPublicKey } from 'node:crypto';
import { z } from 'zod';
import { LatticeError } from '../../core/errors/index.ts';
import { siteDirOf } from '../../core/local-mesh/index.ts';
import { isMeshName } from '../../core/protocol/index.ts';
import { issueCertificate, readSiteAuthority } from '../../core/tls/index.ts';

const DAY_MS = 86_400_000;

export const certificateRequestSchema = z.strictObject({
  device: z.string().refine(isMeshName, 'must be a device name'),
  issue: z.int().min(0).max(999_999_999_999),
  publicKey: z.string().max(1_024).refine(isP256, 'must be an ECDSA P-256 public key, as PEM'),
  validDays: z.int().min(1).max(36_500),
});

/** Signs a device's public key with the CA of the mesh in a data folder. Throws USAGE and CONFIG_UNREADABLE. */
export async function issueDeviceCertificate(
  meshDir: string | undefined,
  { device, issue, publicKey, validDays }: z.infer<typeof certificateRequestSchema>,
  nowMs: number,
): Promise<{ cert: string }> {
  if (meshDir === undefined) throw new LatticeError('USAGE', 'A site with hand-written configurations has no CA.');
  const { cert } = await issueCertificate({
    ...readSiteAuthority(siteDirOf(meshDir)),
    ...{ unit: 'devices', name: device, issue, publicKey, notAfterMs: nowMs + validDays * DAY_MS },
  });
  return { cert };
}

function isP256(pem: string): boolean {
  try {
    return createPublicKey(pem).asymmetricKeyDetails?.namedCurve === 'prime256v1';
  } catch {
    return false;
  }
}
