import { describe, expect, it } from 'vitest';
import { Outbox } from '../../device-sim/outbox.ts';

const made = (seq: number) => ({ seq, payload: `p${seq}`, copies: 1 }) as const;

function filled(count: number, readingsMax = 100): Outbox {
  const outbox = new Outbox({ readingsMax, boot: 'b1' });
  for (let seq = 1; seq <= count; seq++) outbox.push(made(seq), []);
  return outbox;
}

function take(outbox: Outbox, count: number) {
  return Array.from({ length: count }, () => outbox.takeNext(0)).map((entry) => {
    if (entry === undefined) throw new Error('nothing left');
    return entry;
  });
}

describe('the outbox', () => {
  it('sends what was not acknowledged again after a lost connection, in order, with the same bytes', () => {
    const outbox = filled(4);
    const [first, second, third] = take(outbox, 3);
    outbox.acknowledge(second as never);
    outbox.rewind();
    expect(take(outbox, 3).map(({ payload }) => payload)).toEqual(['p1', 'p3', 'p4']);
    outbox.acknowledge(first as never);
    outbox.acknowledge(third as never);
    expect(outbox.size).toBe(1);
    expect(outbox.inFlight).toBe(1);
  });

  it('drops the oldest unsent reading, and merges adjacent gaps', () => {
    const outbox = filled(5, 5);
    take(outbox, 2);
    outbox.rewind();
    expect(outbox.push(made(6), [])?.seq).toBe(3);
    expect(outbox.push(made(7), [])?.seq).toBe(4);
    expect(outbox.gaps()).toEqual([{ boot: 'b1', fromSeq: 3, toSeq: 4, cause: 'SIM_QUEUE_FULL' }]);
    expect(take(outbox, 5).map(({ seq }) => seq)).toEqual([1, 2, 5, 6, 7]);
  });

  it('keeps a gap until that same gap is declared', () => {
    const outbox = filled(2, 2);
    outbox.push(made(3), []);
    const [declared] = outbox.gaps();
    outbox.push(made(4), []);
    outbox.declared(declared as never);
    expect(outbox.gaps()).toMatchObject([{ fromSeq: 1, toSeq: 2 }]);
    outbox.declared(outbox.gaps()[0] as never);
    expect(outbox.gaps()).toEqual([]);
  });
});
