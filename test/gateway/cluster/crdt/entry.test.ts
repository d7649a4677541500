import { expect, it } from 'vitest';
import { Doc, Entry, History } from '../../../../gateway/cluster/crdt/core/entry.ts';

const NOW_MS = 1_800_000_000_000;

it('keeps each epoch and timestamp exactly, however far apart', () => {
  const dot = { history: new History('site/a~1'), counter: 1 };
  const offsetsMs = [0, 1 / 1_024, -5, 2 ** 21 - 1, 2 ** 21, 3 * 2 ** 21, 0.3, -NOW_MS, 2 ** 52];
  const ranks = offsetsMs.flatMap((ms) => [0, 1, 2].map((epoch) => ({ epoch, stampMs: NOW_MS + ms })));
  const entries = ranks.map((rank) => new Entry(new Doc('c', 'k'), 'leaf', dot, rank, 1));
  expect(entries.map(({ epoch, stampMs }) => ({ epoch, stampMs }))).toEqual(ranks);
});

it("shares one base between half an hour's writes", () => {
  const history = new History('site/a~1');
  expect(history.baseFor(0, NOW_MS)).toBe(history.baseFor(0, NOW_MS + 1_800_000.5));
});
