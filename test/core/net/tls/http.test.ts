import dns from 'node:dns';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, get, type RequestOptions } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import Fastify from 'fastify';
import { expect, it, onTestFinished, vi } from 'vitest';
import { secureApp, tlsSchema } from '../../../../core/net/tls/index.ts';
import { certificateFolder, ownCertificate, siteCertificates } from '../../../support/certificates.ts';

async function serve(config: object, host = '127.0.0.1') {
  const warnings: string[] = [];
  const app = Fastify({ forceCloseConnections: true });
  app.all('/', ({ protocol, body }) => `${protocol}${typeof body === 'string' ? ` ${body.length}` : ''}`);
  secureApp(app, tlsSchema.parse(config), { warn: (_fields, message) => void warnings.push(message) });
  await app.listen({ host, port: 0 });
  onTestFinished(() => app.close());
  const { port } = app.server.address() as AddressInfo;
  const secure = async (options: RequestOptions) =>
    text((await once(get({ host: '127.0.0.1', port, agent: false, ...options }), 'response'))[0]);
  return { app, port, secure, warnings };
}

it('serves HTTP and HTTPS on one port, and closes despite connections that sent nothing', async () => {
  const { siteDir, ca } = await siteCertificates();
  const { app, port, secure } = await serve({ siteDir });
  const [silent, stalled] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
  stalled.write(Buffer.from([0x16, 3]));
  const closed = [silent, stalled].map((socket) => new Promise((end) => socket.on('error', end).on('close', end)));
  const posted = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: 'x'.repeat(500_000) });
  expect(await posted.text()).toBe('http 500000');
  expect(await secure({ ca })).toBe('https');
  await expect(secure({ ca, servername: 'other.example' })).rejects.toMatchObject({
    code: 'ERR_TLS_CERT_ALTNAME_INVALID',
  });
  await app.close();
  await Promise.all(closed);
});

it('refuses plain HTTP with a reason when TLS is required', async () => {
  const { siteDir, ca } = await siteCertificates();
  const { port, secure } = await serve({ siteDir, required: true });
  const response = await fetch(`http://127.0.0.1:${port}`);
  expect([response.status, (await response.json()).code]).toEqual([426, 'TLS_REQUIRED']);
  expect(await secure({ ca })).toBe('https');
});

it('opens no second, unencrypted listener when localhost has two addresses', async () => {
  const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
  const answer = (host: string, _options: object, done: (error: null, found: object[]) => void) =>
    process.nextTick(done, null, host === 'localhost' ? addresses : [{ address: host, family: 4 }]);
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(answer as never);
  onTestFinished(() => lookup.mockRestore());
  const { siteDir } = await siteCertificates();
  const { app } = await serve({ siteDir, required: true }, 'localhost');
  expect(app.addresses()).toMatchObject([{ address: '127.0.0.1' }]);
});

it("uses the user's certificate for its hosts, and reloads it without closing connections", async () => {
  const site = await siteCertificates();
  const folder = certificateFolder();
  const first = await ownCertificate(folder, ['hub.example']);
  const { secure, warnings } = await serve({ siteDir: site.siteDir, ...first.files });
  const kept = { ca: first.ca, servername: 'hub.example', agent: new Agent({ keepAlive: true }) };
  expect(await secure(kept)).toBe('https');
  expect(await secure({ ca: site.ca })).toBe('https');

  const second = await ownCertificate(folder, ['hub.example', '127.0.0.1']);
  expect(await secure({ ca: second.ca, servername: 'hub.example' })).toBe('https');
  expect(await secure({ ca: second.ca })).toBe('https');
  expect(await secure({ ca: site.ca, servername: 'localhost' })).toBe('https');
  // The keep-alive connection still works, although a new one that trusts the same CA cannot verify the second certificate.
  expect(await secure(kept)).toBe('https');
  await expect(secure({ ...kept, agent: false })).rejects.toThrow('certificate');

  writeFileSync(second.files.keyFile, 'half written');
  expect(await secure({ ca: second.ca })).toBe('https');
  expect(await secure({ ca: second.ca })).toBe('https');
  expect(warnings).toEqual(['cannot load the certificate; keeping the previous one']);
});

it('does not start with a key of another certificate', async () => {
  const [one, other] = await Promise.all([1, 2].map(() => ownCertificate(certificateFolder(), ['hub.example'])));
  await expect(serve({ ...one?.files, keyFile: other?.files.keyFile })).rejects.toMatchObject({
    code: 'CERTIFICATE_INVALID',
    message: expect.stringContaining('key values mismatch'),
  });
});
