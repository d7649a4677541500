import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../../core/base/errors/index.ts';
import { claimBytes, updateBytes } from '../../../../../gateway/cluster/membership/core/codec.ts';
import {
  decodeMessage,
  encodeMessage,
  INCARNATION_MAX,
  MEMBER_STATES,
  type SwimMessage,
  type Update,
} from '../../../../../gateway/cluster/membership/core/index.ts';

const name = fc.stringMatching(/^[A-Za-z0-9._-]{1,64}$/);
const incarnation = fc.oneof(
  fc.nat({ max: 300 }),
  fc.maxSafeNat().map((value) => value % (INCARNATION_MAX + 1)),
);
const sequence = fc.nat({ max: 2 ** 32 - 1 });
const claim = fc.record({ name, incarnation, state: fc.constantFrom(...MEMBER_STATES) });
const update = fc
  .tuple(claim, name)
  .map(([said, by]): Update => ({ ...said, by: ['alive', 'left'].includes(said.state) ? said.name : by }));
const common = { incarnation, updates: fc.array(update, { maxLength: 10 }) };
const message: fc.Arbitrary<SwimMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom('ping' as const, 'ack' as const, 'nack' as const), sequence, ...common }),
  fc.record({ type: fc.constant('pingReq' as const), sequence, target: name, ...common }),
  fc.record({ type: fc.constant('gossip' as const), ...common }),
  fc.record({
    type: fc.constant('sync' as const),
    isAsking: fc.boolean(),
    members: fc.array(claim, { maxLength: 10 }),
    ...common,
  }),
);

function isRefused(bytes: Uint8Array): boolean {
  try {
    decodeMessage(Buffer.from(bytes));
    return false;
  } catch (error) {
    return error instanceof LatticeError && error.code === 'MEMBERSHIP_MESSAGE_INVALID';
  }
}

describe('messages as bytes', () => {
  it('round-trip', async () => {
    await fc.assert(
      fc.property(message, (said) => {
        expect(decodeMessage(encodeMessage(said))).toEqual(said);
      }),
    );
  });

  it('are as long as their parts say', async () => {
    const empty = encodeMessage({ type: 'gossip', incarnation: 0, updates: [] }).length;
    await fc.assert(
      fc.property(update, (said) => {
        expect(encodeMessage({ type: 'gossip', incarnation: 0, updates: [said] }).length - empty).toBe(
          updateBytes(said),
        );
        const sync = { type: 'sync' as const, isAsking: false, incarnation: 0, updates: [] };
        const { by, ...member } = said;
        const without = encodeMessage({ ...sync, members: [] }).length;
        expect(encodeMessage({ ...sync, members: [member] }).length - without).toBe(claimBytes(member));
      }),
    );
  });

  it('are refused when truncated or followed by extra bytes', async () => {
    await fc.assert(
      fc.property(message, fc.nat(), (said, cut) => {
        const bytes = encodeMessage(said);
        expect(isRefused(bytes.subarray(0, cut % bytes.length))).toBe(true);
        expect(isRefused(Buffer.concat([bytes, Buffer.of(0)]))).toBe(true);
      }),
    );
  });

  it('are a message or refused by their code, whatever the bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        if (isRefused(bytes)) return;
        const said = decodeMessage(Buffer.from(bytes));
        expect(decodeMessage(encodeMessage(said))).toEqual(said);
      }),
    );
  });

  it.each([
    ['an unknown type', [9, 0, 0]],
    ['a sequence beyond 32 bits', [0, 0, 0x80, 0x80, 0x80, 0x80, 0x10, 0]],
    ['an incarnation beyond its bound', [4, 0x81, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01, 0]],
    ['more updates than there are', [4, 0, 0xff, 0xff, 0xff, 0xff, 0x7f]],
    ['an unknown state', [4, 0, 1, 7, 1, 0x61, 0]],
    ['a name that is none', [4, 0, 1, 0, 1, 0x20, 0]],
  ])('are refused with %s', (_what, bytes) => {
    expect(isRefused(Uint8Array.from(bytes))).toBe(true);
  });
});
