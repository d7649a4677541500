import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeMirrored } from '../../../../core/base/files/index.ts';
import {
  generateKeys,
  issueCertificate,
  readSiteAuthority,
  renewServerCertificate,
} from '../../../../core/net/tls/index.ts';
import { coversHost } from '../../../../core/net/tls/site-certificates.ts';
import { siteCertificates } from '../../../support/certificates.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.UTC(2026, 0);

it('renews the server certificate for a new address, before expiry and after damage, with the same CA and key', async () => {
  const { siteDir, ca } = await siteCertificates(NOW_MS);
  const file = join(siteDir, 'server.pem');
  const saved = () => new X509Certificate(readFileSync(file));
  const renew = (hosts: string[], days: number) => renewServerCertificate(siteDir, hosts, NOW_MS + days * DAY_MS);
  expect(statSync(file).mode & 0o077).toBe(0);
  // The certificate is valid from 1970, because devices without a real-time clock boot with a date in the past.
  expect(saved().validFromDate.getTime()).toBe(0);

  const { publicKey } = saved();
  expect(await renew(['localhost'], 240)).toBe(false);
  const hosts = ['hub.example', '192.0.2.7', 'fd00::7'];
  expect(await renew(hosts, 0)).toBe(true);
  expect(await renew(hosts, 0)).toBe(false);
  expect(await renew(hosts, 250)).toBe(true);
  expect(saved().validToDate.getTime()).toBe(NOW_MS + (250 + 365) * DAY_MS);
  writeFileSync(file, '');
  expect(await renew(hosts, 250)).toBe(true);

  expect(saved().publicKey.equals(publicKey)).toBe(true);
  expect(readSiteAuthority(siteDir).ca).toBe(ca);
  expect(saved().verify(new X509Certificate(ca).publicKey)).toBe(true);
});

it('covers no host that OpenSSL cannot parse, which a client may send as its server name', async () => {
  const certificate = new X509Certificate(readFileSync(join((await siteCertificates()).siteDir, 'server.pem')));
  const hosts = ['localhost', '127.0.0.1', 'fe80::1%eth0', 'local\0host', ''];
  expect(hosts.filter((host) => coversHost(certificate, host))).toEqual(['localhost', '127.0.0.1']);
});

it('replaces a certificate that lacks its IPv4 address as a DNS name', async () => {
  const { siteDir, ca, caKey } = await siteCertificates(NOW_MS);
  const [file, hosts] = [join(siteDir, 'server.pem'), ['192.0.2.7', '::1', 'hub']];
  const { publicKey, privateKey } = generateKeys();
  const { cert } = await issueCertificate({ ca, caKey, name: 'old', hosts, publicKey });
  await writeMirrored(file, cert + privateKey);
  expect(await renewServerCertificate(siteDir, hosts, NOW_MS)).toBe(true);
  expect(new X509Certificate(readFileSync(file)).subjectAltName?.match(/(?<=DNS:)[^,]+/g)).toEqual([
    'hub',
    '192.0.2.7',
  ]);
});
