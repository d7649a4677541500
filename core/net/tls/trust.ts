import tls from 'node:tls';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { readPem } from '../../base/files/index.ts';
import type { TlsConfig } from './config.ts';
import { siteCaFile } from './site-certificates.ts';

const trusted = new Set<string>();

/**
 * Adds CAs to this thread's default trust store, as NODE_EXTRA_CA_CERTS does at startup. A process belongs to one site, and `fetch`
 * has no option for a CA. Throws CERTIFICATE_INVALID.
 */
export function trustCa(pem: string): void {
  if (pem === '' || trusted.has(pem)) return;
  try {
    tls.setDefaultCACertificates([...tls.getCACertificates(), pem]);
  } catch (cause) {
    throw new LatticeError('CERTIFICATE_INVALID', `The CA certificate is invalid: ${messageOf(cause)}.`, { cause });
  }
  trusted.add(pem);
}

/** The site's CA, then the user's; empty without either. Throws CERTIFICATE_INVALID. */
export function readCas({ siteDir, caFile }: Pick<TlsConfig, 'siteDir' | 'caFile'>): string {
  return [siteDir && siteCaFile(siteDir), caFile].map((file) => (file ? `${readPem(file).trim()}\n` : '')).join('');
}

/** Prepares a process's outgoing connections. Loading the trust store costs memory, so a mesh on one machine skips it. */
export function trustConfigured(config: TlsConfig | undefined): void {
  if (config?.required || config?.toBrokers || config?.caFile) trustCa(readCas(config));
}
