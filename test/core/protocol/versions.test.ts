import { describe, expect, it } from 'vitest';
import { Handshake } from '../../../broker/federation/wire/index.ts';
import type { VersionRange } from '../../../core/protocol/index.ts';
import { DialerHandshake, ListenerHandshake } from '../../../gateway/cluster/transport/wire/index.ts';

const key = Buffer.alloc(32, 1);
const range = (min: number, max: number): VersionRange => ({ min, max });
const gateway = (name: string) => ({ own: { site: 'home', name }, nonce: name.repeat(16) });

interface End<Frame> {
  on(frame: Frame): { send: Frame[]; refused?: Error; version?: number; established?: { version: number } };
}

/** The version that each end settles on, or its error. */
function exchange<Frame>(hello: Frame, listener: End<Frame>, dialer: End<Frame>): unknown[] {
  const results: unknown[] = [];
  let frame: Frame | undefined = hello;
  for (let turn = 0; frame !== undefined; turn = 1 - turn) {
    const step: ReturnType<End<Frame>['on']> = (turn === 0 ? listener : dialer).on(frame);
    results[turn] = step.refused?.message ?? (step.established ?? step).version;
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

function transport(offer: VersionRange, accepted: VersionRange, max = offer.max): unknown[] {
  const dialer = new DialerHandshake({ ...gateway('a'), peer: gateway('b').own, key, versions: offer });
  const listener = new ListenerHandshake({ ...gateway('b'), keyOf: () => key, versions: accepted });
  return exchange(Object.assign(dialer.begin(), { versionMax: max }), listener, dialer);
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

  it('fails when the offer is lowered in transit', () => {
    const message = expect.stringMatching(/secret|key/);
    expect(shake(range(6, 7), range(6, 7), 6)).toEqual([message, message]);
  });
});

it('accepts a challenge recorded from a gateway of 2870be8', () => {
  const dialer = new DialerHandshake({ ...gateway('a'), peer: gateway('b').own, key });
  dialer.on({ type: 'challenge', nonce: gateway('b').nonce, proof: 'dhpYlrpllFKkkj3gj4tbQzQmefFDpYMekqJTuqkTdgo=' });
  expect(dialer.on({ type: 'welcome' }).established?.version).toBe(2);
});
