import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { keyPinOf } from '../../core/net/links/index.ts';
import { generateKeys, issueCertificate } from '../../core/net/tls/index.ts';

export interface NodeCertificate {
  files: { certFile: string; keyFile: string; caFile: string };
  keyPin: string;
  authority: { ca: string; caKey: string };
}

/** Signs a new key for `name`, as any holder of the CA's key can. Without `authority`, it creates a CA. */
export async function nodeCertificate(
  folder: string,
  name: string,
  authority: { ca?: string; caKey: string } = { caKey: generateKeys().privateKey },
): Promise<NodeCertificate> {
  const { publicKey, privateKey } = generateKeys();
  const { ca, cert } = await issueCertificate({ ...authority, name, publicKey });
  const keyPin = keyPinOf(publicKey);
  const write = (extension: string, pem: string): string => {
    const path = join(folder, `${encodeURIComponent(keyPin)}.${extension}`);
    writeFileSync(path, pem);
    return path;
  };
  const files = { certFile: write('crt', cert), keyFile: write('key', privateKey), caFile: write('ca', ca) };
  return { files, keyPin, authority: { ca, caKey: authority.caKey } };
}

/** Certificates of one CA: `forged` has the name of `a` and another key. */
export async function siteCertificates(folder: string): Promise<Record<'a' | 'b' | 'forged', NodeCertificate>> {
  const a = await nodeCertificate(folder, 'a');
  const [b, forged] = await Promise.all([
    nodeCertificate(folder, 'b', a.authority),
    nodeCertificate(folder, 'a', a.authority),
  ]);
  return { a, b, forged };
}
