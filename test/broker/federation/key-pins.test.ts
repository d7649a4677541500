import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Handshake } from '../../../broker/federation/wire/index.ts';
import { brokerConfigSchema } from '../../../broker/index.ts';
import { eventually } from '../../support/eventually.ts';
import { siteCertificates } from '../../support/node-certificates.ts';
import { at, federate, keptLog, linked, linkOf, newBench, portOf, SITE_KEY } from './mesh.ts';

const bench = newBench();
const folder = mkdtempSync(join(tmpdir(), 'lattice-key-pins-'));
let certs: Awaited<ReturnType<typeof siteCertificates>>;

beforeAll(async () => {
  certs = await siteCertificates(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

type Name = keyof typeof certs;

/** a dials b. Each presents the named certificate, and pins the other's true key. */
async function pinnedPair(ofA: Name, ofB: Name, { siteKey = SITE_KEY, isWebSocket = false } = {}) {
  const { log, lines } = keptLog();
  const scheme = { isTls: true, isWebSocket };
  const fb = await federate(bench, await bench.broker('b'), {
    peers: [{ id: 'a', keyPin: certs.a.keyPin }],
    listen: at(0, scheme),
    tls: certs[ofB].files,
  });
  const peers = [{ id: 'b', address: at(portOf(fb), scheme), keyPin: certs.b.keyPin }];
  const fa = await federate(bench, await bench.broker('a'), { peers, tls: certs[ofA].files, siteKey, log });
  return { fa, fb, lines };
}

describe.each([false, true])('a link with key pins (WebSocket: %s)', (isWebSocket) => {
  it('needs no common site key, and ends for good when the peer is removed', async () => {
    const { fa, fb } = await pinnedPair('a', 'b', { siteKey: 'the site key after a rotation', isWebSocket });
    await linked(fa, fb);
    fb.setPeers?.([], ['a']);
    await eventually(() => expect(linkOf(fa, 'b').state).toBe('refused'));
    expect([fa.reachable(), fb.reachable()]).toEqual([[], []]);
  });

  it.each([
    ['dialer', 'forged', 'b', 'LINK_REFUSED'],
    ['listener', 'a', 'forged', 'LINK_CERTIFICATE'],
  ] as const)('refuses a %s with the site key and a new certificate from the CA', async (_, ofA, ofB, code) => {
    const { fa, fb, lines } = await pinnedPair(ofA, ofB, { isWebSocket });
    const refusal = expect.objectContaining({ code, reason: expect.stringContaining('not pinned') });
    await eventually(() => expect(lines).toContainEqual(refusal));
    expect([fa.reachable(), fb.reachable()]).toEqual([[], []]);
  });
});

it('refuses a peer that is removed in the middle of its handshake', () => {
  let objection: string | undefined;
  const end = (role: 'dialer' | 'listener') => {
    const own = { node: role, incarnation: role, nonce: role, isLeaf: false, accepts: [] };
    return new Handshake({ role, own, key: Buffer.alloc(32), objection: () => objection });
  };
  const [dialer, listener] = [end('dialer'), end('listener')];
  const auth = dialer.on(listener.on(dialer.begin()[0]!).send[0]!).send[0]!;
  objection = 'removed';
  expect(listener.on(auth).refused).toMatchObject({ code: 'LINK_REFUSED', message: 'removed' });
});

it('rejects a key pin on a link without TLS', () => {
  const peers = [{ id: 'b', url: 'lattice://127.0.0.1:7883', keyPin: certs.b.keyPin }];
  const config = { id: 'a', site: 'home', siteKey: SITE_KEY, dataDir: folder, links: { peers } };
  expect(() => brokerConfigSchema.parse(config)).toThrow('keyPin needs a TLS url');
});
