import { X509Certificate } from 'node:crypto';
import { certificatesIn } from '../../base/files/index.ts';

const SITE_CA_SUBJECT = 'CN=Lattice site CA';

/** The site CAs in a PEM bundle. Unlike any other CA, they sign only for their own site. */
export function siteCasIn(pem: string): X509Certificate[] {
  return certificatesIn(pem)
    .map((each) => new X509Certificate(each))
    .filter(({ subject }) => subject === SITE_CA_SUBJECT);
}

export function isSignedByAny(certificate: X509Certificate, cas: readonly X509Certificate[]): boolean {
  return cas.some(({ publicKey }) => certificate.verify(publicKey));
}
