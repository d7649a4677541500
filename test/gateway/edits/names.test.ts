import { expect, it } from 'vitest';
import { DeviceNames, type Move } from '../../../gateway/edits/index.ts';

const move = (atMs: number, from: string, to: string, ...names: Move['names']): Move => {
  return { id: String(atMs), kind: 'rename', summary: '', by: '', firstMs: 0, atMs, from, to, names };
};

it('follows a swap of two names, also for a message that is read late', () => {
  const names = new DeviceNames({
    edits: [move(10, 'a', 'x', ['a', 'x']), move(20, 'b', 'a', ['b', 'a']), move(30, 'x', 'b', ['a', 'b'])],
  });
  for (const atMs of [5, 15, 25, 35]) expect([names.nameOf('a', atMs), names.nameOf('b', atMs)]).toEqual(['b', 'a']);
  expect([names.ownName('a'), names.ownName('b'), names.ownName('c')]).toEqual(['b', 'a', 'c']);
  expect([names.nameOf('x'), names.nameOf('c'), names.nameOf('__proto__')]).toEqual([undefined, undefined, undefined]);
});

it("gives a replaced sensor's earlier messages to the merged device, and not its later ones", () => {
  const keepNew = new DeviceNames({ edits: [move(10, 'old', 'new')] });
  expect([keepNew.nameOf('old', 9), keepNew.nameOf('old', 10)]).toEqual(['new', undefined]);
  const keepOld = new DeviceNames({ edits: [move(10, 'new', 'old', ['new', 'old'], ['old', 'old-replaced'])] });
  expect([keepOld.nameOf('old', 9), keepOld.nameOf('old', 10)]).toEqual(['old', 'old-replaced']);
  expect([keepOld.nameOf('new', 9), keepOld.nameOf('new', 10)]).toEqual(['old', 'old']);
});
