import { describe, expect, it } from 'vitest';
import { nextMemberChanges } from '../../server/raft-plan.ts';
import { node } from './support.ts';

const KINDS = {
  voter: { role: 'voter', isUp: true, match: 1_000 },
  learner: { role: 'learner', isUp: true, match: 1_000 },
  lagging: { role: 'learner', isUp: true, match: 10 },
  offline: { role: 'learner', isUp: false, match: 1_000 },
} as const;
const [two, three] = [
  [node(1), node(2)],
  [node(1), node(2), node(3)],
];

describe('nextMemberChanges', () => {
  it.each([
    ['adds a learner', two, ['voter'], ['gateway-2 learner']],
    ['keeps one voter among two', two, ['voter', 'learner'], []],
    ['promotes two at once', three, ['voter', 'learner', 'learner'], ['gateway-2 voter', 'gateway-3 voter']],
    ['waits for a lagging learner', three, ['voter', 'learner', 'lagging'], []],
    ['waits for an offline learner', three, ['voter', 'offline', 'learner'], []],
    ['removes', [...two, node(3, { isRemoved: true })], ['voter', 'voter', 'voter'], ['gateway-3 remove']],
    ['demotes the second of two voters', two, ['voter', 'voter'], ['gateway-2 learner']],
    ['keeps a member that a stale roster lacks', two, ['voter', 'voter', 'voter'], []],
    ['skips a node without a gateway', [node(1), node(2, { roles: ['broker'] })], ['voter'], []],
  ] as const)('%s', (_title, roster, kinds, expected) => {
    const members = kinds.map((kind, at) => ({ name: `gateway-${at + 1}`, ...KINDS[kind] }));
    const changes = nextMemberChanges(roster, { members, leader: 'gateway-1', commit: 1_000 });
    expect(changes.map((each) => `${each.name} ${each.change === 'add' ? each.role : each.change}`)).toEqual(expected);
  });
});
