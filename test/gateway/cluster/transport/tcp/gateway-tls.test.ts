import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import tls from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { readTlsFiles } from '../../../../../core/net/links/index.ts';
import type { GatewayIdentity, TcpTransport } from '../../../../../gateway/cluster/transport/index.ts';
import { transportKey } from '../../../../../gateway/cluster/transport/tcp/gateway-tls.ts';
import { encodeHandshake, hello, lengthPrefix } from '../../../../../gateway/cluster/transport/wire/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import { siteCertificates } from '../../../../support/node-certificates.ts';
import { Gateways, SITE_KEY } from '../gateways.ts';

const A = { site: 'home', name: 'a' };
const B = { site: 'home', name: 'b' };
const FAR = { site: 'away', name: 'a' };
const SHARED = 'a key that both sites were given';
const gateways = new Gateways();
const folder = mkdtempSync(join(tmpdir(), 'lattice-gateway-tls-'));
let certs: Awaited<ReturnType<typeof siteCertificates>>;

beforeAll(async () => {
  certs = await siteCertificates(folder);
});
afterEach(() => gateways.close());
afterAll(() => rmSync(folder, { recursive: true }));

function open(own: GatewayIdentity, cert?: keyof typeof certs, siteKey = SITE_KEY): Promise<TcpTransport> {
  const keyPins = { a: certs.a.keyPin, b: certs.b.keyPin };
  return gateways.open(own, { siteKey, certificates: cert && { ...readTlsFiles(certs[cert].files), keyPins } });
}

function introduce(a: TcpTransport, b: TcpTransport): void {
  a.setPeer({ ...B, ...b.address });
  b.setPeer({ ...A, ...a.address });
}

describe('gateways with certificates', () => {
  it('connect while their site keys differ', async () => {
    const [a, b] = [await open(A, 'a'), await open(B, 'b', 'the site key after a rotation')];
    introduce(a, b);
    await eventually(() => expect([a.isUp('b'), b.isUp('a')]).toEqual([true, true]));
  });

  it.each([
    ['a new certificate from the CA', 'forged', 'This key is not accepted for a', 'not pinned'],
    ["another gateway's certificate", 'b', 'This key is not accepted for a', 'not pinned'],
    ['no certificate', undefined, 'TLS handshake failed', 'TLS handshake failed'],
  ] as const)('refuse a holder of the site key with %s, in both directions', async (_, cert, dialing, dialed) => {
    const [impostor, b] = [await open(A, cert), await open(B, 'b')];
    introduce(impostor, b);
    await eventually(() => {
      expect(impostor.peers()[0]?.lastError).toContain(dialing);
      expect(b.peers()[0]?.lastError).toContain(dialed);
    });
    expect([impostor, b].map((each) => each.counters().connectionsOpened)).toEqual([0, 0]);
  });

  it.each(['forged', undefined] as const)('refuse a Raft member without a pin (certificate: %s)', async (cert) => {
    const removed = { site: 'home', name: 'c' };
    const [c, b] = [await open(removed, cert), await open(B, 'b')];
    c.setPeer({ ...B, ...b.address });
    b.setPeer({ ...removed, ...c.address });
    await eventually(() => {
      for (const each of [c, b]) expect(each.peers()[0]?.lastError).toMatch(/not accepted|TLS handshake failed/);
    });
    expect([c, b].map((each) => each.counters().connectionsOpened)).toEqual([0, 0]);
  });

  it('connect to another site by the shared secret', async () => {
    const [far, b] = [await open(FAR, 'forged'), await open(B, 'b')];
    far.setPeer({ ...B, ...b.address, siteKey: SHARED });
    b.setPeer({ ...FAR, ...far.address, siteKey: SHARED });
    await eventually(() => expect([far.isUp('home/b'), b.isUp('away/a')]).toEqual([true, true]));
  });
});

describe.each([
  ['a pre-shared key', undefined, undefined],
  ['certificates', 'a', 'b'],
] as const)('a connection with %s', (_, certOfA, certOfB) => {
  /** Connects a to b through a relay that records traffic and can corrupt it. */
  async function relayed() {
    const [a, b] = [await open(A, certOfA), await open(B, certOfB)];
    const wire = { fromA: [] as Buffer[], fromB: [] as Buffer[], corruptsNext: false };
    const relay = createServer((near) => {
      const far = connect(b.address.port, '127.0.0.1');
      const copy = (from: Socket, to: Socket, record: Buffer[]): void => {
        from.on('error', () => {}).on('close', () => to.destroy());
        from.on('data', (chunk: Buffer) => {
          if (from === near && wire.corruptsNext) {
            chunk.writeUInt8(chunk.readUInt8(chunk.length - 1) ^ 1, chunk.length - 1);
            wire.corruptsNext = false;
          }
          record.push(chunk);
          to.write(chunk);
        });
      };
      copy(near, far, wire.fromA);
      copy(far, near, wire.fromB);
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void relay.close());
    const heard: string[] = [];
    b.onFrame('x', (_peer, bytes) => heard.push(String(bytes)));
    b.setPeer({ ...A, ...a.address });
    a.setPeer({ ...B, host: '127.0.0.1', port: (relay.address() as AddressInfo).port });
    await eventually(() => expect(a.isUp('b')).toBe(true));
    return { a, b, wire, heard };
  }

  it('hides its frames, under a key from an ephemeral exchange', async () => {
    const { a, wire, heard } = await relayed();
    a.send('b', 'x', Buffer.from('a marker value'));
    await eventually(() => expect(heard).toEqual(['a marker value']));
    expect(Buffer.concat(wire.fromA).includes('a marker value')).toBe(false);
    expect(serverHelloExtensions(Buffer.concat(wire.fromB))).toContain(KEY_SHARE);
  });

  it('is closed when a bit changes in transit', async () => {
    const { a, b, wire, heard } = await relayed();
    wire.corruptsNext = true;
    a.send('b', 'x', Buffer.from('changed'));
    await eventually(() => expect(b.counters().framesInvalid).toBe(1));
    expect(heard).toEqual([]);
  });

  it("does not let another site's secret pass for a gateway of this site, even in a resumed session", async () => {
    const b = await open(B, certOfB);
    b.setPeer({ ...FAR, host: '127.0.0.1', port: b.address.port, siteKey: SHARED });
    b.setPeer({ ...A, host: '127.0.0.1', port: b.address.port });
    let session: Buffer | undefined;
    const claim = async (name: GatewayIdentity, identity: string): Promise<string> => {
      const pskCallback = () => ({ identity, psk: transportKey(SHARED) });
      const socket = tls.connect({ ...b.address, pskCallback, session, rejectUnauthorized: false });
      socket.on('session', (ticket) => (session = ticket));
      const content = encodeHandshake(hello(name, B));
      socket.write(Buffer.concat([lengthPrefix(content.length), content]));
      return Promise.race([once(socket, 'data'), once(socket, 'close').then(() => Promise.reject())])
        .then(String, () => 'TLS failed')
        .finally(() => socket.destroy());
    };
    expect(await claim(A, 'away/a')).toContain('This key is not accepted for a of site home');
    // Discards the session ticket, since the next handshake must succeed: the server sometimes mistakes a ticket's random bytes for a PSK
    // identity, and fails. Real gateways are not affected, as they never resume TLS sessions.
    session = undefined;
    expect(await claim(FAR, 'away/a')).toContain('welcome');
    expect(session).toBeDefined();
    expect(await claim(A, 'home/a')).toBe('TLS failed');
  });
});

const KEY_SHARE = 51;

/** Lists the extension types in a TLS ServerHello (RFC 8446, 4.1.3). */
function serverHelloExtensions(bytes: Buffer): number[] {
  const sessionIdAt = 5 + 4 + 2 + 32;
  const lengthAt = sessionIdAt + 1 + bytes.readUInt8(sessionIdAt) + 3;
  const end = lengthAt + 2 + bytes.readUInt16BE(lengthAt);
  const types: number[] = [];
  for (let at = lengthAt + 2; at < end; at += 4 + bytes.readUInt16BE(at + 2)) types.push(bytes.readUInt16BE(at));
  return types;
}
