import { describe, expect, it } from 'vitest';
import { DedupIndex } from '../../../../../gateway/pipeline/accounting/index.ts';
import { coverageOf } from '../../../../../gateway/pipeline/shards/standby/index.ts';

const NOW_MS = 1_800_000_000_000;
const life = { site: 'home', device: 'd1', boot: 'b1' };

function setUp(settledMs?: number) {
  const dedupIndex = new DedupIndex();
  const deps = { dedupIndex, settledMs: () => settledMs };
  const of = (payload: object | string, agoMs = 0, topic = 'mesh/v1/home/d1/state') => {
    const bytes = Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload));
    return coverageOf({ shard: 1, topic, payload: bytes, receivedMs: NOW_MS - agoMs }, NOW_MS, deps);
  };
  const store = (...seqs: number[]): void => {
    for (const seq of seqs) {
      dedupIndex.take({ ...life, seq });
      dedupIndex.settle({ ...life, seq }, 'stored');
    }
  };
  return { dedupIndex, of, store };
}

describe('whether a message of another owner has to be kept', () => {
  it('follows from its number, as soon as the owner has stored it', () => {
    const { of, store } = setUp();
    expect(of({ boot: 'b1', seq: 1 })).toBe('open');
    store(1);
    expect(of({ boot: 'b1', seq: 1 })).toBe('covered');
    expect(of({ boot: 'b2', seq: 1 })).toBe('open');
  });

  it('shows a number that the owner has passed over, once it is old', () => {
    const { of, store } = setUp(NOW_MS);
    store(1, 3);
    expect(of({ boot: 'b1', seq: 2 }, 10_000)).toBe('open');
    expect(of({ boot: 'b1', seq: 2 }, 60_000)).toBe('skipped');
  });

  it('leaves to the owner what waits there while newer readings go first, as after an outage of the store', () => {
    const { of, store } = setUp(NOW_MS - 3_600_000);
    store(1, 1_000);
    expect(of({ boot: 'b1', seq: 2 }, 1_800_000)).toBe('open');
  });

  it('follows from the time for what has no number', () => {
    const { of } = setUp(NOW_MS - 5_000);
    expect(of({ temperature: 1 }, 7_000)).toBe('covered');
    expect(of({ temperature: 1 }, 4_000)).toBe('open');
    expect(of('no json', 7_000)).toBe('covered');
    expect(setUp().of({ temperature: 1 }, 900_000)).toBe('open');
  });

  it('takes a declared gap for covered when the numbers are known', () => {
    const { dedupIndex, of } = setUp();
    const gap = (text: object | string) => of(text, 0, 'mesh/v1/home/d1/gap');
    expect(gap({ boot: 'b1', fromSeq: 2, toSeq: 5, cause: 'full' })).toBe('open');
    dedupIndex.declareDropped(life, 2, 5);
    expect(gap({ boot: 'b1', fromSeq: 2, toSeq: 5, cause: 'full' })).toBe('covered');
    expect(gap('{"boot":')).toBe('open');
  });

  it('shows what the owner will never speak of, once it has stored all of that time', () => {
    const { of } = setUp(NOW_MS - 30_000);
    // A gap without a cause is refused by the owner, and no number of that life is known there.
    const refused = { boot: 'x', fromSeq: 1, toSeq: 2 };
    expect(of(refused, 60_000, 'mesh/v1/home/d1/gap')).toBe('skipped');
    expect(of(refused, 10_000, 'mesh/v1/home/d1/gap')).toBe('open');
  });

  it('does not keep what is nothing of the mesh, nor probes', () => {
    expect(setUp().of({}, 0, 'elsewhere')).toBe('covered');
  });
});
