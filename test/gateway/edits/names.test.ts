import { expect, it } from 'vitest';
import { DeviceNames, type Move } from '../../../gateway/edits/index.ts';

const move = (atMs: number, from: string, to: string, ...names: Move['names']): Move => {
  return { id: String(atMs), kind: 'rename', summary: '', by: '', firstMs: 0, atMs, from, to, names };
};

it('follows a swap of two names, also for what was recorded before it', () => {
  const names = new DeviceNames({
    edits: [move(10, 'a', 'x', ['a', 'x']), move(20, 'b', 'a', ['b', 'a']), move(30, 'x', 'b', ['a', 'b'])],
  });
  expect([names.nameOf('a'), names.nameOf('b')]).toEqual(['b', 'a']);
  expect([5, 25].map((atMs) => names.moveSince('a', atMs)?.to)).toEqual(['b', undefined]);
  expect([5, 10, 25, 30].map((atMs) => names.nameAt('a', atMs))).toEqual(['a', 'x', 'x', 'b']);
  expect([names.ownName('a'), names.ownName('b'), names.ownName('c')]).toEqual(['b', 'a', 'c']);
  expect([names.nameOf('x'), names.nameOf('c'), names.nameOf('__proto__')]).toEqual([undefined, undefined, undefined]);
});

it("gives a replaced sensor's earlier records to the merged device, and not its later ones", () => {
  const keepNew = new DeviceNames({ edits: [move(10, 'old', 'new')] });
  expect([keepNew.moveSince('old', 9)?.to, keepNew.moveSince('old', 10)]).toEqual(['new', undefined]);
  const keepOld = new DeviceNames({ edits: [move(10, 'new', 'old', ['new', 'old'], ['old', 'old-replaced'])] });
  expect([keepOld.moveSince('old', 9), keepOld.nameOf('old')]).toEqual([undefined, 'old-replaced']);
  expect([keepOld.moveSince('new', 9)?.to, keepOld.nameOf('new')]).toEqual(['old', 'old']);
});

it("keeps a hub's device apart from a device of another hub that was given its name", () => {
  const pairs: Move['names'] = [
    ['lamp', 'barn.lamp'],
    ['barn.fan', 'fan'],
    ['barn.0x1', 'barn.door'],
  ];
  const released = pairs.map((pair, at) => move(at, ...pair, pair));
  expect(new DeviceNames({ edits: released }).distinct('barn.lamp')).toBe('barn.lamp');
  const names = new DeviceNames({ edits: released.map((each) => ({ ...each, eras: {} as never })) });
  expect(pairs.map(([, name]) => names.distinct(name))).toEqual(['barn.lamp-namesake', 'fan-namesake', 'barn.door']);
  for (const [own] of pairs) expect(names.distinct(own)).toBe(own);
});

it('gives a name that 0.3.0 gave to two devices to the later one', () => {
  const edits = [move(1, 'a', 'x', ['a', 'x']), move(2, 'b', 'y', ['b', 'y']), move(3, 'x', 'y')];
  for (const earlier of [edits, [edits[1]!, edits[0]!, edits[2]!]]) {
    const names = new DeviceNames({ edits: [...earlier, move(4, 'y', 'x', ['b', 'x'])] });
    expect([names.ownName('x'), names.renamed[0]]).toEqual(['b', ['b', 'x']]);
    expect(['x', 'y', 'z'].map((name) => names.successorOf(name))).toEqual([undefined, 'x', undefined]);
  }
});
