import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BootDedupIndex } from '../../../../gateway/pipeline/accounting/boot-dedup-index.ts';
import { cases } from '../../../support/tier.ts';

describe('BootDedupIndex', () => {
  it('stays bounded when a device skips numbers, and its counts stay right', () => {
    const dedupIndex = new BootDedupIndex();
    for (let seq = 2; seq <= 2_000; seq += 2) expect(dedupIndex.take(seq)).toBe(true);
    expect(dedupIndex.snapshot('b').taken.length).toBeLessThanOrEqual(64);
    expect(dedupIndex.count()).toMatchObject({ sent: 2_000, taken: 1_000, dropped: 0, missing: 1_000 });
  });

  it('does not report a number below the floor as ingested', () => {
    const dedupIndex = new BootDedupIndex();
    for (let seq = 2; seq <= 2_000; seq += 2) dedupIndex.take(seq);
    expect(dedupIndex.has(3)).toBe(false);
    expect(dedupIndex.take(3)).toBe(false);
    expect(dedupIndex.count().taken).toBe(1_000);
  });

  it('does not count a jump of a million numbers as readings lost', () => {
    const dedupIndex = new BootDedupIndex();
    for (const seq of [1, 2, 4, 900_000_000_000, 900_000_000_001]) expect(dedupIndex.take(seq)).toBe(true);
    expect(dedupIndex.count()).toMatchObject({ sent: 6, taken: 5, dropped: 0, missing: 1 });
    expect(dedupIndex.has(900_000_000_001)).toBe(true);
  });

  it('counts drops once, however many gaps there are and however often one is declared', () => {
    const [dedupIndex, other] = [new BootDedupIndex(), new BootDedupIndex()];
    for (let seq = 1; seq <= 400; seq++) {
      if (seq % 4 !== 0) dedupIndex.take(seq);
      else {
        dedupIndex.declareDropped(seq, seq);
        // Exchange state both ways, as with a standby gateway that echoes what it received earlier.
        dedupIndex.merge(other.fates('b'));
        other.merge(dedupIndex.fates('b'));
      }
    }
    expect(dedupIndex.count()).toMatchObject({ sent: 400, taken: 300, dropped: 100, missing: 0 });
  });

  it('keeps its counts balanced and non-negative under any operations and merges', async () => {
    const seq = fc.integer({ min: 1, max: 3_000 });
    const event = fc.oneof(
      fc.record({ kind: fc.constantFrom('take', 'stored', 'rejected', 'overflow'), seq }),
      fc.tuple(seq, fc.integer({ min: 0, max: 20 })).map(([from, more]) => ({ kind: 'drop', from, to: from + more })),
      fc.constant({ kind: 'tell' }),
    );
    const happen = (
      dedupIndex: BootDedupIndex,
      it: { kind: string; seq?: number; from?: number; to?: number },
    ): void => {
      if (it.kind === 'take') dedupIndex.take(it.seq as number);
      else if (it.kind === 'overflow') dedupIndex.drop(it.seq as number);
      else if (it.kind === 'drop') dedupIndex.declareDropped(it.from as number, it.to as number);
      // Mark a reading as stored or rejected only if this gateway has ingested it, as a real gateway does.
      else if (dedupIndex.has(it.seq as number)) dedupIndex.settle(it.seq as number, it.kind as 'stored' | 'rejected');
    };
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.boolean(), event), { maxLength: 400 }), (events) => {
        const dedupIndexes = [new BootDedupIndex(), new BootDedupIndex()];
        events.forEach(([first, it], index) => {
          const [own, other] = first ? [0, 1] : [1, 0];
          if (it.kind === 'tell') dedupIndexes[own]!.merge(JSON.parse(JSON.stringify(dedupIndexes[other]!.fates('b'))));
          else happen(dedupIndexes[own]!, it);
          if (index % 50 === 49) {
            dedupIndexes[own] = BootDedupIndex.restore(JSON.parse(JSON.stringify(dedupIndexes[own]!.snapshot('b'))));
          }
        });
        for (const dedupIndex of dedupIndexes) {
          const { sent, taken, dropped, missing, stored, rejected, buffered } = dedupIndex.count();
          expect(sent).toBe(taken + dropped + missing);
          expect(Math.min(taken, dropped, missing, stored, rejected, buffered)).toBeGreaterThanOrEqual(0);
        }
      }),
      { numRuns: cases(60) },
    );
  });
});

/** Sequence numbers 1 to n of one boot pass through two gateways in turn, as their shard moves. */
describe('the accounting of a boot whose shard moves', () => {
  it('reconciles once both have stored their readings, however split, and counts each number once', async () => {
    const course = fc.record({
      n: fc.integer({ min: 1, max: 60 }),
      /** How many readings the first gateway ingested, how many it stored before it died, and how many it reported as stored. */
      taken: fc.nat(60),
      stored: fc.nat(60),
      told: fc.nat(60),
      /** The first sequence number that the second gateway had kept as a standby. */
      keptFrom: fc.integer({ min: 1, max: 60 }),
    });
    await fc.assert(
      fc.property(course, (given) => {
        const taken = Math.min(given.taken, given.n);
        const stored = Math.min(given.stored, taken);
        const told = Math.min(given.told, stored);
        const keptFrom = Math.min(given.keptFrom, taken + 1);
        const [one, other] = [new BootDedupIndex(), new BootDedupIndex()];
        for (let seq = 1; seq <= taken; seq++) one.take(seq);
        for (let seq = 1; seq <= stored; seq++) {
          one.settle(seq, 'stored');
          if (seq === told) other.merge(one.fates('b'));
        }
        // The first gateway dies. The second ingests its standby copies that were not reported as stored, and all later readings.
        for (let seq = keptFrom; seq <= given.n; seq++) if (!other.isSettled(seq)) other.take(seq);
        const open = other.count();
        expect(open.taken).toBe(open.stored + open.buffered);
        expect(open.missing).toBe(open.sent - open.taken);
        for (let seq = 1; seq <= given.n; seq++)
          if (other.has(seq) && !other.isSettled(seq)) other.settle(seq, 'stored');
        // The first gateway restarts and stores the rest of its buffer.
        for (let seq = stored + 1; seq <= taken; seq++) one.settle(seq, 'stored');
        other.merge(one.fates('b'));
        other.merge(one.fates('b'));
        const { n } = given;
        expect(other.count()).toEqual({ ...NOTHING, sent: n, taken: n, stored: n });
      }),
    );
  });

  it('does not count a reading as buffered once another gateway has stored it', () => {
    const [one, other] = [new BootDedupIndex(), new BootDedupIndex()];
    for (const dedupIndex of [one, other]) for (const seq of [1, 2, 3]) dedupIndex.take(seq);
    one.settle(1, 'stored');
    one.settle(2, 'rejected');
    other.merge(one.fates('b'));
    expect(other.count()).toMatchObject({ sent: 3, taken: 3, stored: 1, rejected: 1, buffered: 1 });
  });

  it('counts readings that are missing from the buffer as lost', () => {
    const dedupIndex = new BootDedupIndex();
    for (const seq of [1, 2, 3]) dedupIndex.take(seq);
    dedupIndex.settle(1, 'stored');
    dedupIndex.noteDrained();
    expect(dedupIndex.count()).toMatchObject({ taken: 3, stored: 1, buffered: 0 });
  });

  it('merges a device that was first seen mid-boot', () => {
    const [one, other] = [new BootDedupIndex(), new BootDedupIndex()];
    for (const seq of [5_000_000, 5_000_001]) {
      one.take(seq);
      one.settle(seq, 'stored');
    }
    other.merge(one.fates('b'));
    other.take(5_000_002);
    expect(other.count()).toMatchObject({ sent: 3, taken: 3, stored: 2, buffered: 1, missing: 0 });
  });
});

const NOTHING = { sent: 0, taken: 0, dropped: 0, missing: 0, stored: 0, rejected: 0, buffered: 0 };
