import { describe, expect, it } from 'vitest';
import { Handshake } from '../../../broker/federation/wire/index.ts';
import type { VersionRange } from '../../../core/protocol/index.ts';
import { type HandshakeFrame, hello, onHello, onHelloReply } from '../../../gateway/cluster/transport/wire/index.ts';

const key = Buffer.alloc(32, 1);
const range = (min: number, max: number): VersionRange => ({ min, max });
const gateway = (name: string) => ({ site: 'home', name });

interface End<Frame> {
  on(frame: Frame): { send: Frame[]; refused?: Error; version?: number };
}

/** The version that each end settles on, or its error. */
function exchange<Frame>(hello: Frame, listener: End<Frame>, dialer: End<Frame>): unknown[] {
  const results: unknown[] = [];
  let frame: Frame | undefined = hello;
  for (let turn = 0; frame !== undefined; turn = 1 - turn) {
    const step: ReturnType<End<Frame>['on']> = (turn === 0 ? listener : dialer).on(frame);
    results[turn] = step.refused?.message ?? step.version;
    frame = step.send[0];
  }
  return results;
}

function link(offer: VersionRange, accepted: VersionRange, max = offer.max): unknown[] {
  const end = (role: 'dialer' | 'listener', versions: VersionRange) => {
    const own = { node: role, incarnation: role, nonce: role, isLeaf: false, accepts: [] };
    return new Handshake({ role, own, key, versions, objection: () => undefined });
  };
  const dialer = end('dialer', offer);
  return exchange(Object.assign(dialer.begin()[0]!, { protocolMax: max }), end('listener', accepted), dialer);
}

function transport(offer: VersionRange, accepted: VersionRange): unknown[] {
  const listener = onHello(hello(gateway('a'), gateway('b'), offer), gateway('b'), () => undefined, accepted);
  const dialer = onHelloReply(listener.reply as HandshakeFrame, gateway('b'), offer);
  return [listener, dialer].map((end) => ('refused' in end ? end.refused.message : end.version));
}

describe.each([
  ['broker links', link],
  ['the gateway transport', transport],
])('version negotiation of %s', (_name, shake) => {
  it.each([
    [range(6, 7), range(6, 6), 6],
    [range(6, 6), range(6, 7), 6],
    [range(6, 8), range(7, 9), 8],
  ])('%o and %o settle on %i', (offer, accepted, version) => {
    expect(shake(offer, accepted)).toEqual([version, version]);
  });

  it('names both ranges when they do not overlap', () => {
    const message = expect.stringContaining('version 6, not 7 to 8; upgrade the older node');
    expect(shake(range(7, 8), range(6, 6))).toEqual([message, message]);
  });
});

// Only broker links need this test: on gateway connections, TLS protects the offered versions.
it('refuses a broker link whose offer is lowered in transit', () => {
  const message = expect.stringContaining('secret');
  expect(link(range(6, 7), range(6, 7), 6)).toEqual([message, message]);
});
