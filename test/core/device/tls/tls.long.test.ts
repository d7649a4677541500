import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { brokerClient, connectError } from '../../../../core/device/link/index.ts';
import { readDeviceTls } from '../../../../core/device/tls/index.ts';
import { fetchRelease } from '../../../../core/device/updates/fetch-release.ts';
import { renewServerCertificate, siteCaFile, TlsAcceptor } from '../../../../core/net/tls/index.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { PlainBroker } from '../../../support/plain-broker.ts';
import { siteCertificate, tlsFront } from '../../../support/tls-front.ts';

describeWithPeers("a device's TLS", ['openssl'], () => {
  let folder: string;
  let broker: PlainBroker;
  let site: Awaited<ReturnType<typeof siteCertificate>>;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-device-tls-'));
    [broker, site] = await Promise.all([new PlainBroker().start(), siteCertificate({ hosts: ['192.0.2.1'] })]);
  });
  afterAll(async () => {
    await broker.kill();
    rmSync(folder, { recursive: true });
  });

  async function outcome({ cert, key }: { cert: string; key: string }, ca: string | undefined): Promise<string> {
    const front = await tlsFront({ cert, key }, broker.port);
    return outcomeAt(front.port, ca).finally(() => front.close());
  }

  function outcomeAt(port: number, ca: string | undefined): Promise<string> {
    const url = `mqtts://127.0.0.1:${port}`;
    const client = brokerClient(url, { reconnectPeriod: 0 }, { tls: { ca } });
    return new Promise<string>((resolve) => {
      client.on('connect', () => resolve('connected'));
      client.on('error', (error) => resolve(connectError(error, url).toLine()));
    }).finally(() => client.end(true));
  }

  function selfSigned(altName: string): { cert: string; key: string } {
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own -keyout k -out c`;
    execFileSync('openssl', [...request.split(' '), '-addext', `subjectAltName=${altName}`], {
      cwd: folder,
      stdio: 'ignore',
    });
    return { cert: readFileSync(join(folder, 'c'), 'utf8'), key: readFileSync(join(folder, 'k'), 'utf8') };
  }

  it("accepts the pinned site's server at an address that its certificate does not name", async () => {
    expect(await outcome(site, site.ca)).toBe('connected');
  });

  it('checks the host name under any other CA, also in a bundle with the site CA', async () => {
    const [right, wrong] = [selfSigned('IP:127.0.0.1'), selfSigned('DNS:elsewhere.test')];
    expect(await outcome(right, right.cert)).toBe('connected');
    expect(await outcome(wrong, site.ca + wrong.cert)).toMatch(/^CERTIFICATE_INVALID.*for another host/);
  });

  it("gets the site's certificate from a broker whose own certificate names the address", async () => {
    const own = selfSigned('IP:127.0.0.1');
    const siteDir = join(folder, 'site');
    await renewServerCertificate(siteDir, ['localhost'], Date.now());
    const acceptor = TlsAcceptor.of(
      { required: false, siteDir, certFile: join(folder, 'c'), keyFile: join(folder, 'k') },
      { handshakeTimeoutMs: 10_000, warn: () => {} },
    );
    const server = createTcpServer((socket) =>
      socket.once('data', (hello: Buffer) =>
        acceptor?.accept(socket, hello, (secure) =>
          pipeline(secure, connect(broker.port, '127.0.0.1'), secure, () => {}),
        ),
      ),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const ca = readFileSync(siteCaFile(siteDir), 'utf8');
    expect(await outcomeAt(port, ca)).toBe('connected');
    expect(await outcomeAt(port, ca + own.cert)).toBe('connected');
    expect(await outcomeAt(port, own.cert)).toBe('connected');
  });

  it("refuses another site's CA, an expired certificate and a device's certificate", async () => {
    const { ca, caKey } = site;
    expect(await outcome(await siteCertificate(), ca)).toMatch(/^CERTIFICATE_INVALID.*wrong CA/);
    expect(await outcome(site, undefined)).toMatch(/^CERTIFICATE_INVALID.*wrong CA/);
    expect(await outcome(await siteCertificate({ ca, caKey, notAfterMs: 1e12 }), ca)).toMatch(/expired.*clock says/);
    expect(await outcome(await siteCertificate({ ca, caKey, unit: 'devices' }), ca)).toMatch(
      'not a server certificate',
    );
  });

  it('downloads from an http:// URL only with HTTPS, and follows no redirect', async () => {
    const paths: unknown[] = [];
    const http = createServer((request, response) => {
      paths.push(request.url);
      response.writeHead(302, { location: `http://127.0.0.1:${port}/moved`, connection: 'close' }).end();
    });
    await once(http.listen(0, '127.0.0.1'), 'listening');
    const { port } = http.address() as AddressInfo;
    const front = await tlsFront(site, port);
    onTestFinished(() => {
      front.close();
      http.close();
    });
    const download = (at: number, ca: string | undefined) =>
      fetchRelease({
        wanted: { name: 'shim', version: 1, attempt: 1, from: [`http://127.0.0.1:${at}`] },
        trustedKeys: [],
        tls: { ca },
        signal: new AbortController().signal,
        begin: () => Promise.reject(new Error('nothing to write')),
      });
    await expect(download(port, site.ca)).rejects.toMatchObject({ code: 'UNREACHABLE' });
    await expect(download(front.port, (await siteCertificate()).ca)).rejects.toMatchObject({
      code: 'CERTIFICATE_INVALID',
    });
    expect(paths).toEqual([]);
    await expect(download(front.port, site.ca)).rejects.toThrow('HTTP 302');
    expect(paths).toEqual(['/artifacts/releases/shim/1']);
    // The redirect is followed if the CA is only for a TLS proxy and the download itself uses plain HTTP.
    await expect(download(port, selfSigned('DNS:proxy.test').cert)).rejects.toThrow();
    expect(paths).toContain('/moved');
  });

  it('refuses files that are missing, not PEM, or not a pair', () => {
    const file = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const certFile = file('cert', site.cert);
    expect(() => readDeviceTls({ caFile: join(folder, 'none') })).toThrow('ENOENT');
    expect(() => readDeviceTls({ caFile: file('text', 'hello') })).toThrow('PEM certificate');
    expect(() => readDeviceTls({ certFile })).toThrow('together');
    expect(() => readDeviceTls({ certFile, keyFile: file('key', site.caKey) })).toThrow('is not the key');
  });
});
