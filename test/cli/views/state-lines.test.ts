import { expect, test } from 'vitest';
import { stateLines } from '../../../cli/views/state-lines.ts';
import type { StateStatus } from '../../../core/protocol/index.ts';

const well: StateStatus = {
  replica: 'home/a~1',
  isWhole: true,
  version: {},
  digest: '',
  docs: 34,
  entries: 183,
  removals: 2,
  logBytes: 1,
  checkpointBytes: 1,
  held: 0,
  waitsFor: [],
  peers: [],
  refused: 0,
  diverged: 0,
};

test('shows one line while healthy, and problems below it', () => {
  expect(stateLines([{ id: 'a' }])).toEqual([]);
  expect(
    stateLines([
      { id: 'a', state: well },
      { id: 'b', state: { ...well, docs: 30 } },
    ]),
  ).toEqual(['State    34 documents with 183 values, shared by 2 gateways; 2 tombstones']);
  expect(stateLines([{ id: 'a', state: { ...well, isWhole: false, refused: 1, diverged: 3 } }]).slice(1)).toEqual([
    '         a is catching up',
    '         a rejected 1 peer messages',
    '         a detected divergence 3 times',
  ]);
});
