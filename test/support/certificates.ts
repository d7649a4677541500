import { createPublicKey } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { generateKeys, issueCertificate, readSiteAuthority, renewServerCertificate } from '../../core/net/tls/index.ts';

export function certificateFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-tls-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** A site's CA and a server certificate for loopback, as `up` creates them. */
export async function siteCertificates(nowMs = Date.now()) {
  const siteDir = certificateFolder();
  await renewServerCertificate(siteDir, ['localhost', '127.0.0.1'], nowMs);
  return { siteDir, ...readSiteAuthority(siteDir) };
}

/** Writes a server certificate from a new CA, as a user's own. */
export async function ownCertificate(folder: string, hosts: string[], privateKey = generateKeys().privateKey) {
  const publicKey = String(createPublicKey(privateKey).export({ type: 'spki', format: 'pem' }));
  const caKey = generateKeys().privateKey;
  const { ca, cert } = await issueCertificate({ caKey, unit: 'servers', name: 'own', hosts, publicKey });
  const files = { certFile: join(folder, 'own.crt'), keyFile: join(folder, 'own.key') };
  writeFileSync(files.certFile, cert);
  writeFileSync(files.keyFile, privateKey);
  return { ca, files };
}
