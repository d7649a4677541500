import 'reflect-metadata';
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { isIP, isIPv4 } from 'node:net';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import * as x509 from '@peculiar/x509';

/** Keys and certificates are PEM. */
export interface CertificateRequest {
  caKey: string;
  /** Without it, a self-signed CA certificate is created too. */
  ca?: string;
  /** Default: `nodes`. It determines whether the certificate is for a server, a client or both. */
  unit?: keyof typeof USAGES;
  /** The common name. Peers verify a node's name rather than its address, which may change. */
  name: string;
  /** The subject's DNS names and IP addresses. Default: a node's name, and none for others. */
  hosts?: readonly string[];
  publicKey: string;
  /** The issue number (creation time) of a device's credentials, by which its certificate is revoked. */
  issue?: number;
  /** Default: it never expires. */
  notAfterMs?: number;
}

const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
const USAGES = { nodes: [serverAuth, clientAuth], servers: [serverAuth], devices: [clientAuth] };
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/**
 * Certificates are valid from 1970, since a machine without a real-time clock may boot with any date, and never expire (RFC 5280,
 * 4.1.2.5).
 */
const VALIDITY = { notBefore: new Date(0), notAfter: new Date('9999-12-31T23:59:59Z') };
/** The OID of the subject attribute `serialNumber`. */
const SERIAL_NUMBER = '2.5.4.5';
const ISSUER = 'CN=Lattice site CA';

const publicKeyOf = (pem: string) => new x509.PublicKey(createPublicKey(pem).export({ type: 'spki', format: 'der' }));

async function sign(
  request: CertificateRequest,
  subject: string | x509.JsonName,
  key: string,
  extensions: x509.Extension[],
  notAfterMs?: number,
): Promise<string> {
  const publicKey = publicKeyOf(key);
  const certificate = await x509.X509CertificateGenerator.create({
    ...VALIDITY,
    ...(notAfterMs !== undefined && { notAfter: new Date(notAfterMs) }),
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

export async function runThread(parent: MessagePort, request: CertificateRequest): Promise<void> {
  const ca =
    request.ca ??
    (await sign(request, ISSUER, request.caKey, [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
    ]));
  const { unit = 'nodes', name, hosts = unit === 'nodes' ? [name] : [] } = request;
  const altNames = hosts.map((value): x509.JsonGeneralName => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }));
  // mbedTLS 2 and BearSSL compare an address only with DNS names. An IPv6 address would not be a well-formed one.
  if (unit === 'servers') for (const value of hosts.filter(isIPv4)) altNames.push({ type: 'dns', value });
  const cert = await sign(
    request,
    [
      { OU: [unit] },
      { CN: [name] },
      ...(request.issue === undefined ? [] : [{ [SERIAL_NUMBER]: [String(request.issue)] }]),
    ],
    request.publicKey,
    [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(USAGES[unit]),
      ...(altNames.length > 0 ? [new x509.SubjectAlternativeNameExtension(altNames)] : []),
    ],
    request.notAfterMs,
  );
  parent.postMessage({ ca, cert });
  parent.close();
}

if (parentPort) await runThread(parentPort, workerData);
