import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  decodeFeedResponse,
  encodeFeedResponse,
  type FeedMessage,
  FeedMessages,
} from '../../../../core/protocol/index.ts';

const bytes = fc.uint8Array().map((array) => Buffer.from(array));
const name = fc.oneof(fc.constantFrom('', 'a/b'), fc.string({ unit: 'grapheme' }));
const message: fc.Arbitrary<FeedMessage> = fc.record({
  shard: fc.nat(63),
  offset: fc.maxSafeNat(),
  sequence: fc.maxSafeNat(),
  receivedMs: fc.maxSafeNat(),
  isClockSynced: fc.boolean(),
  eraTag: fc.option(fc.integer({ min: 1, max: 63 }), { nil: undefined }),
  account: name,
  topic: name,
  payload: bytes,
  properties: fc.option(bytes, { nil: undefined }),
});

it('a batch decodes to what was encoded, and a truncated one is refused', async () => {
  const property = fc.property(fc.array(message, { minLength: 1 }), (messages) => {
    const header = { id: 1, type: 'batch' as const, advances: [], hasMore: false };
    const encoded = encodeFeedResponse({ ...header, messages: FeedMessages.of(messages) });
    const decoded = decodeFeedResponse(encoded);
    expect(decoded).toMatchObject(header);
    expect(decoded.type === 'batch' && [...decoded.messages]).toEqual(messages);
    expect(() => decodeFeedResponse(encoded.subarray(0, -1))).toThrow(
      expect.objectContaining({ code: 'PACKET_MALFORMED' }),
    );
  });
  await fc.assert(property, { seed: 1 });
});
