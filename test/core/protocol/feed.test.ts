import fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  decodeFeedResponse,
  encodeFeedResponse,
  type FeedMessage,
  type FeedResponse,
} from '../../../core/protocol/index.ts';

const bytes = fc.uint8Array().map((array) => Buffer.from(array));
const name = fc.oneof(fc.constantFrom('', 'a/b'), fc.string({ unit: 'grapheme' }));
const message: fc.Arbitrary<FeedMessage> = fc.record({
  shard: fc.nat(63),
  offset: fc.maxSafeNat(),
  sequence: fc.maxSafeNat(),
  receivedMs: fc.maxSafeNat(),
  isClockSynced: fc.boolean(),
  account: name,
  topic: name,
  payload: bytes,
  properties: fc.option(bytes, { nil: undefined }),
});
const batch = fc
  .array(message, { minLength: 1 })
  .map((messages): FeedResponse => ({ id: 1, type: 'batch', advances: [], hasMore: false, messages }));

it('a batch decodes to what was encoded, and a truncated one is refused', () => {
  const property = fc.property(batch, (response) => {
    const encoded = encodeFeedResponse(response);
    expect(decodeFeedResponse(encoded)).toEqual(response);
    expect(() => decodeFeedResponse(encoded.subarray(0, -1))).toThrow(
      expect.objectContaining({ code: 'PACKET_MALFORMED' }),
    );
  });
  fc.assert(property, { seed: 1 });
});
