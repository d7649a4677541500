import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { HLC_COUNTS } from '../../../../../core/base/time/index.ts';
import {
  decodeFrame,
  encodeHead,
  type Frame,
  type HandshakeFrame,
  hello,
  onHello,
  onHelloReply,
} from '../../../../../gateway/cluster/transport/wire/index.ts';
import { cases } from '../../../../support/tier.ts';

const A = { site: 'home', name: 'a' };
const B = { site: 'home', name: 'b' };

describe('the handshake', () => {
  function shake(change: object = {}) {
    const frame = { ...hello(A, B), ...change } as HandshakeFrame;
    const listener = onHello(frame, B, ({ name }) => (name === 'a' ? undefined : 'not a peer here'));
    return { listener, dialer: onHelloReply(listener.reply as HandshakeFrame, B) };
  }

  it('names both ends', () => {
    expect(shake()).toMatchObject({ dialer: { peer: B }, listener: { peer: A } });
  });

  it.each([
    ['another version', { version: 9 }, 'speaks protocol version'],
    ['an unknown gateway', { name: 'eve' }, 'not a peer here'],
    ['a missing name', { name: undefined }, 'lacks a valid sender'],
    ['another site', { to: { site: 'other', name: 'b' } }, 'This is b of site home'],
    ['a frame out of place', { type: 'welcome' }, 'Unexpected "welcome" frame'],
  ])('refuses %s, and both ends learn why', (_, change, reason) => {
    const refusal = { refused: { code: 'PEER_REFUSED', message: expect.stringContaining(reason) } };
    expect(shake(change)).toMatchObject({ dialer: refusal, listener: refusal });
  });
});

describe('frames', () => {
  const number = fc.maxSafeNat();
  const text = fc.string({ unit: 'grapheme', maxLength: 20 });
  const body = fc.uint8Array({ maxLength: 100 }).map((bytes) => Buffer.from(bytes));
  const stampMs = fc
    .tuple(fc.integer({ min: 0, max: 2 ** 42 }), fc.nat(HLC_COUNTS - 1))
    .map(([ms, count]) => ms + count / HLC_COUNTS);
  const frame = fc.oneof(
    fc.record({ kind: fc.constant('message'), stampMs, channel: text, body }),
    fc.record({ kind: fc.constant('streamBegin'), stream: number, stampMs, channel: text, body }),
    fc.record({ kind: fc.constant('streamChunk'), stream: number, body }),
    fc.record({ kind: fc.constantFrom('streamEnd', 'streamAbort', 'streamDone'), stream: number }),
    fc.record({ kind: fc.constantFrom('ping', 'pong'), id: number }),
    fc.record({ kind: fc.constant('streamTaken'), stream: number, bytes: number }),
    fc.record({ kind: fc.constant('streamFailed'), stream: number, reason: text }),
  ) as fc.Arbitrary<Frame>;

  it('round-trip', async () => {
    await fc.assert(
      fc.property(frame, (one) => {
        const content = Buffer.concat([encodeHead(one), ...('body' in one ? [one.body] : [])]);
        expect(decodeFrame(content)).toEqual(one);
      }),
      { numRuns: cases(300) },
    );
  });

  it('of random bytes are a frame or PEER_FRAME_INVALID', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        try {
          decodeFrame(Buffer.from(bytes));
        } catch (error) {
          expect(codeOf(error)).toBe('PEER_FRAME_INVALID');
        }
      }),
      { numRuns: cases(2_000) },
    );
  });
});
