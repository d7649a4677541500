import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { HOUR_MS } from '../../../../core/base/time/index.ts';
import type { State } from '../../../../gateway/cluster/crdt/core/index.ts';
import { DocRef } from '../../../../gateway/cluster/crdt/index.ts';
import { RetriedCounter } from '../../../../gateway/features/state/counter.ts';
import { replicaNamed } from '../../cluster/crdt/replicas.ts';

const docOf = (state: State) => new DocRef(state, 'things', 'visits');
const counterOf = (state: State) => new RetriedCounter(docOf(state));
const merge = (into: State, from: State) => into.join(from.since(into.vector()));
const receiptsOf = (state: State) => [...docOf(state).below('~')].filter(({ first }) => first.value).length;

it.each([1, 2, 3, 4, 5])('counts each addition once, whatever is retried, delayed or merged (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const replicas = ['a', 'b', 'c'].map((name) => replicaNamed(name));
  const any = () => replicas[random.below(3)] as State;
  const late: (() => void)[] = [];
  let [id, expected] = [{ writer: 'w', sequence: 0 }, 0];
  for (let step = 0; step < 200; step++) {
    id = { ...id, sequence: id.sequence + 1 };
    const addition = { amount: random.below(21) - 5, id };
    const send = () => counterOf(any()).add(addition, step);
    expected += addition.amount;
    send();
    const retries = Math.max(0, random.below(6) - 3);
    for (let retry = 0; retry < retries; retry++) late.push(send);
    if (retries > 0) id = { writer: `w${step}`, sequence: 0 };
    if (random.below(3) === 0) late.splice(random.below(late.length), 1)[0]?.();
    if (random.below(5) === 0) merge(any(), any());
  }
  for (const send of late) send();
  for (const into of [...replicas, ...replicas]) for (const from of replicas) merge(into, from);
  expect(replicas.map((each) => counterOf(each).value)).toEqual([expected, expected, expected]);
  for (const each of replicas) counterOf(each).trim(2 * HOUR_MS, true);
  expect(replicas.map((each) => counterOf(each).value)).toEqual([expected, expected, expected]);
});

it('keeps receipts through a partition, up to a limit, and drops them an hour old once all replicas are in touch', () => {
  const state = replicaNamed('a');
  const counter = counterOf(state);
  for (let at = 0; at < 1_010; at++) docOf(state).write('~', ['receipts', `w${at}`, state.replica], [1, 1, at]);
  counter.trim(100 * HOUR_MS, false);
  expect(receiptsOf(state)).toBe(1_000);
  counter.trim(HOUR_MS + 1_000, true);
  expect(receiptsOf(state)).toBe(10);
});
