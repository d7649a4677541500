import { expect, it } from 'vitest';
import { decodeMessage, type InputMessage } from '../../../../core/protocol/index.ts';

const NOW_S = 1_800_000_000;

function decode(pack: object[], isSliced: boolean, device = 'd') {
  const topic = `mesh/v1/home/${device}/backfill`;
  const message = { topic, payload: Buffer.from(JSON.stringify(pack)), receivedMs: NOW_S * 1_000, account: '' };
  let slice: InputMessage['slice'];
  for (let steps = 1; ; steps++) {
    if (isSliced) slice = { resumed: slice?.rest };
    const updates = decodeMessage({ ...message, slice }, { site: 'home', timeZone: 'UTC' });
    if (!slice?.rest) return { steps, updates: updates.map((each) => ({ ...each, toPayload: each.toPayload?.() })) };
    expect(updates).toEqual([]);
  }
}

it.each(['d', 'Cold room'])('decodes a long backfill of %s in steps, with the same result', (device) => {
  const middle = Array.from({ length: 1_100 }, (_, v) => ({ n: 'a', t: v % 2 ? -v : 1e6 + v, v: v % 7 ? v : 'x' }));
  const pack = [{ bt: NOW_S, n: 'a', v: 1 }, ...middle, { n: 'a', v: 2 }];
  const { steps, updates } = decode(pack, true, device);
  expect(updates).toEqual(decode(pack, false, device).updates);
  expect(updates.at(-1)?.reading).toMatchObject({ tsMs: NOW_S * 1_000, isKeyedByTime: false });
  expect([steps, decode(pack.slice(0, 1_000), true).steps]).toEqual([5, 1]);
});

it('gives all steps of a message one budget', () => {
  const pack = Array.from({ length: 2_000 }, (_, nth) => ({ n: 'unavailable', t: -nth, vs: 'a'.repeat(600) }));
  expect(() => decode(pack, true)).toThrow(/decoding budget/);
});
