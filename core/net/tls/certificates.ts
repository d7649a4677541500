import { createHash, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { CertificateRequest } from './certificate-thread.ts';

/** An ECDSA P-256 key pair, as PEM. */
export function generateKeys(): { publicKey: string; privateKey: string } {
  return generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
}

/** An RSA private key, as PEM. */
export function generateRsaKey(): string {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  return String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
}

/** SHA-256 of a certificate, in base64url. */
export function fingerprintOf(pem: string): string {
  return createHash('sha256').update(new X509Certificate(pem).raw).digest('base64url');
}

/** Signs a certificate in a short-lived thread, so that the X.509 library does not stay in memory. */
export async function issueCertificate(request: CertificateRequest): Promise<{ ca: string; cert: string }> {
  const worker = new Worker(new URL('certificate-thread.ts', import.meta.url), { workerData: request });
  const [issued] = await once(worker, 'message');
  return issued;
}
