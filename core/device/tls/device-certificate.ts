import type { X509Certificate } from 'node:crypto';

/** Matches a device certificate's subject. serialNumber is the creation time of the device's password, so both are revoked together. */
const SUBJECT = /^OU=devices\nCN=([\w.-]{1,64})\nserialNumber=(\d{1,12})$/;

/** The device that a certificate names. This does not verify the certificate. */
export function deviceOfCertificate({ subject }: X509Certificate): { name: string; issue: number } | undefined {
  const [, name, issue] = SUBJECT.exec(subject ?? '') ?? [];
  return name === undefined ? undefined : { name, issue: Number(issue) };
}
