import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { connectAsync, type IClientOptions } from 'mqtt';
import { expect, it } from 'vitest';
import { siteCertificates } from '../../../support/certificates.ts';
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
