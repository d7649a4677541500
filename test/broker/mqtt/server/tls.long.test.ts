import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { duplexPair } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { connectAsync, type IClientOptions } from 'mqtt';
import { expect, it } from 'vitest';
import { generateRsaKey, renewServerCertificate, rsaServerFile } from '../../../../core/net/tls/index.ts';
import { certificateFolder, ownCertificate, siteCertificates } from '../../../support/certificates.ts';
import { cleanup, OPERATOR, startBroker } from '../../support/harness.ts';

async function start(tls: object, limits: object = {}) {
  const started = await startBroker({ listen: { port: 0, wsPort: 0, tlsPort: 0 }, tls, limits });
  return { ...started, ...started.broker.addresses };
}

async function open(scheme: string, port: number | undefined, options: IClientOptions = {}) {
  const settings = { ...OPERATOR, reconnectPeriod: 0, ...options };
  const client = await connectAsync(`${scheme}://127.0.0.1:${port}`, settings, false);
  cleanup(() => client.endAsync(true));
  return client.on('error', () => {});
}

it('routes between TLS and plain clients on every port', async () => {
  const { siteDir, ca } = await siteCertificates();
  // Connect one at a time: each client must free the single pre-auth slot for the next.
  const { port, wsPort, tlsPort } = await start({ siteDir }, { strangersMax: 1 });
  const ways = [
    ['mqtts', tlsPort],
    ['mqtts', port],
    ['wss', wsPort],
    ['mqtt', port],
    ['ws', wsPort],
  ] as const;
  const clients = [];
  const sizes: number[] = [];
  for (const [scheme, at] of ways) {
    const client = await open(scheme, at, { ca });
    await client.on('message', (_topic, payload) => sizes.push(payload.length)).subscribeAsync('a', { qos: 1 });
    clients.push(client);
  }
  for (const client of clients) await client.publishAsync('a', Buffer.alloc(200_000), { qos: 1 });
  await expect.poll(() => sizes).toEqual(Array(25).fill(200_000));
  await expect(open('mqtt', tlsPort)).rejects.toThrow();
});

it('refuses plain clients when TLS is required, and logs why', async () => {
  const { siteDir, ca } = await siteCertificates();
  const { port, wsPort, codes } = await start({ siteDir, required: true });
  await expect(open('mqtt', port)).rejects.toThrow();
  expect(codes()).toContain('TLS_REQUIRED');
  await expect(open('ws', wsPort)).rejects.toThrow();
  expect((await open('mqtts', port, { ca })).connected).toBe(true);
});

it('is refused by a client with another CA, and with an expired certificate', async () => {
  const [expired, other] = await Promise.all([siteCertificates(Date.UTC(2020, 0)), siteCertificates()]);
  const { port } = await start({ siteDir: expired.siteDir });
  await expect(open('mqtts', port, { ca: expired.ca })).rejects.toMatchObject({ code: 'CERT_HAS_EXPIRED' });
  const current = await start({ siteDir: other.siteDir });
  await expect(open('mqtts', current.port, { ca: expired.ca })).rejects.toThrow('certificate');
});

it('closes connections that stall before or in the handshake', async () => {
  const { siteDir } = await siteCertificates();
  const { port, wsPort = 0, codes } = await start({ siteDir }, { connectTimeoutMs: 300 });
  const closed = [port, wsPort].flatMap((at) =>
    [[], [0x16, 3, 1]].map((bytes) => {
      const socket = connectTcp(at, '127.0.0.1', () => socket.write(Buffer.from(bytes)));
      return once(socket.resume(), 'close').catch(() => {});
    }),
  );
  await Promise.all(closed);
  expect(codes()).toContain('CONNECT_TIMEOUT');
});

const RSA_ONLY = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-RSA-AES128-GCM-SHA256', sigalgs: 'RSA+SHA256' };

async function withBothKeys() {
  const site = await siteCertificates();
  await renewServerCertificate(
    site.siteDir,
    ['localhost', '127.0.0.1'],
    Date.now(),
    generateRsaKey(),
    rsaServerFile(site.siteDir),
  );
  return site;
}

async function certificateAt(port: number, options: object) {
  const socket = connectTls({ host: '127.0.0.1', port, ...options });
  cleanup(() => void socket.destroy());
  await once(socket, 'secureConnect');
  return socket.getPeerX509Certificate()!;
}

it('offers RSA only to clients without ECDSA, and its address as a DNS name to all', async () => {
  const { siteDir, ca } = await withBothKeys();
  const { port } = await start({ siteDir });
  for (const [offer, type] of [
    [RSA_ONLY, 'rsa'],
    [{ sigalgs: 'RSA-PSS+SHA256:ECDSA+SHA256' }, 'ec'],
    [{ maxVersion: 'TLSv1.2' }, 'ec'],
    [{ maxVersion: 'TLSv1.2', ciphers: `${RSA_ONLY.ciphers}:ECDHE-ECDSA-AES128-SHA` }, 'ec'],
  ] as const) {
    const certificate = await certificateAt(port, { ca, ...offer });
    expect([certificate.publicKey.asymmetricKeyType, certificate.checkHost('127.0.0.1')]).toEqual([type, '127.0.0.1']);
  }
  await expect(certificateAt(port, { ca, ...RSA_ONLY, ciphers: 'AES128-GCM-SHA256' })).rejects.toThrow('handshake');
});

it('serves ECDSA although the RSA certificate is unreadable', async () => {
  const { siteDir, ca } = await siteCertificates();
  writeFileSync(rsaServerFile(siteDir), 'damaged');
  expect((await open('mqtts', (await start({ siteDir })).port, { ca })).connected).toBe(true);
});

it.for(['hub.example', '127.0.0.1'])("chooses between the site's and a user's RSA certificate for %s", async (host) => {
  const site = await withBothKeys();
  const own = await ownCertificate(certificateFolder(), ['hub.example', host], generateRsaKey());
  const { port } = await start({ siteDir: site.siteDir, ...own.files });
  for (const offer of [{}, { maxVersion: 'TLSv1.2' }, RSA_ONLY]) {
    expect((await certificateAt(port, { ...offer, ca: own.ca, servername: 'hub.example' })).subject).toContain('own');
    expect((await certificateAt(port, { ...offer, ca: site.ca, servername: 'localhost' })).subject).toContain(
      'Lattice',
    );
  }

  // A hello with a post-quantum key share arrives in several packets.
  const tcp = connectTcp({ port, host: '127.0.0.1', noDelay: true });
  cleanup(() => void tcp.destroy());
  const [socket, relay] = duplexPair();
  tcp.on('error', () => {}).pipe(relay);
  const certificate = certificateAt(port, { socket, ca: own.ca, servername: 'hub.example' });
  const [hello] = await once(relay, 'data');
  tcp.write(hello.subarray(0, 50));
  // Another client's round trip lets the broker read that part.
  await open('mqtt', port);
  tcp.write(hello.subarray(50));
  relay.pipe(tcp);
  expect((await certificate).subject).toContain('own');
});
