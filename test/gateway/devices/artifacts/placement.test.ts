import { expect, it } from 'vitest';
import { holdersOf, planChunks } from '../../../../gateway/devices/artifacts/placement.ts';

const GATEWAYS = ['gateway-1', 'gateway-2', 'gateway-3', 'gateway-4'];
const CHUNKS = Array.from({ length: 400 }, (_, at) => `chunk ${at}`);

it('spreads chunks evenly, and moves only those of a departing gateway', () => {
  for (const gateway of GATEWAYS) {
    const held = CHUNKS.filter((chunk) => holdersOf(chunk, GATEWAYS, 2).includes(gateway));
    expect(held.length).toBeGreaterThan(150);
    expect(held.length).toBeLessThan(250);
  }
  const left = GATEWAYS.slice(0, 3);
  for (const chunk of CHUNKS) {
    const before = holdersOf(chunk, GATEWAYS, 2);
    const after = holdersOf(chunk, left, 2);
    expect(after).toEqual(expect.arrayContaining(before.filter((gateway) => gateway !== 'gateway-4')));
  }
});

it('plans missing, surplus and orphaned chunks', () => {
  const [wantedHere = '', wantedElsewhere = ''] = [true, false].map((isHere) =>
    CHUNKS.find((chunk) => holdersOf(chunk, GATEWAYS, 2).includes('gateway-1') === isHere),
  );
  const wanted = new Set([wantedHere, wantedElsewhere]);
  const input = { own: 'gateway-1', gateways: GATEWAYS, copies: 2, wanted };
  expect(planChunks({ ...input, held: new Set([wantedElsewhere, 'of nothing']) })).toEqual({
    missing: [wantedHere],
    surplus: [{ chunk: wantedElsewhere, holders: holdersOf(wantedElsewhere, GATEWAYS, 2) }],
    orphans: ['of nothing'],
  });
});
