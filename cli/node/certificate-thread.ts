import 'reflect-metadata';
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { parentPort, workerData } from 'node:worker_threads';
import * as x509 from '@peculiar/x509';

/** Keys and certificates are PEM. */
export interface CertificateRequest {
  caKey: string;
  /** Without it, a self-signed CA certificate is created too. */
  ca?: string;
  /** The node's name. Peers verify this rather than its address, which may change. */
  name: string;
  publicKey: string;
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** A machine without a real-time clock may boot with any date. The end is "no expiration" (RFC 5280, 4.1.2.5). */
const VALIDITY = { notBefore: new Date(0), notAfter: new Date('9999-12-31T23:59:59Z') };
const ISSUER = 'CN=Lattice site CA';

const request = workerData as CertificateRequest;
const publicKeyOf = (pem: string) => createPublicKey(pem).toCryptoKey(ALGORITHM, true, ['verify']) as CryptoKey;

async function sign(subject: string, key: string, extensions: x509.Extension[]): Promise<string> {
  const publicKey = publicKeyOf(key);
  const certificate = await x509.X509CertificateGenerator.create({
    ...VALIDITY,
    subject,
    issuer: ISSUER,
    publicKey,
    signingKey: createPrivateKey(request.caKey).toCryptoKey(ALGORITHM, false, ['sign']) as CryptoKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      ...extensions,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(publicKeyOf(request.caKey)),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

const ca =
  request.ca ??
  (await sign(ISSUER, request.caKey, [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
  ]));
const cert = await sign(`OU=nodes, CN=${request.name}`, request.publicKey, [
  new x509.BasicConstraintsExtension(false, undefined, true),
  new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
  new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
  new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: request.name }]),
]);
parentPort?.postMessage({ ca, cert });
