import { describe, expect, test } from 'vitest';
import { type BootResponse, bootVerdict } from '../../../../../gateway/cluster/consensus/node/boot-check.ts';

const ASKER = { disk: 'new', id: 1 };
const UNKNOWN: BootResponse = { kind: 'boot-answer', hasBegun: false, memberId: 1 };

describe('a member with an empty disk', () => {
  test.each([1, 2, 3, 4, 5, 6, 7])('of a group of %i starts once no majority can have relied on it', (members) => {
    const majority = Math.floor(members / 2) + 1;
    for (let answers = 0; answers < members; answers++) {
      const verdict = bootVerdict(Array(answers).fill(UNKNOWN), { ...ASKER, voters: members });
      // It must wait while the members that have not responded could form a majority with it.
      const mayBeCountedOn = members > 1 && members - 1 - answers >= majority - 1;
      expect(verdict, `${answers} answers`).toBe(mayBeCountedOn ? 'wait' : 'begin');
    }
  });

  test('has lost its disk if a peer knows it by another disk, and waits if removed', () => {
    const knowing: BootResponse = { ...UNKNOWN, hasBegun: true, knownDisk: 'old' };
    expect(bootVerdict([UNKNOWN, knowing], { ...ASKER, voters: 3 })).toEqual({ lostDisk: 'old' });
    const without: BootResponse = { kind: 'boot-answer', hasBegun: true };
    expect(bootVerdict([without, UNKNOWN], { ...ASKER, voters: 3 })).toBe('wait');
  });
});
