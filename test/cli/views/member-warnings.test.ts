import { expect, it } from 'vitest';
import { memberWarnings } from '../../../cli/views/member-warnings.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';

const status = (...names: string[]): ConsensusStatus => ({
  driver: 'raft',
  role: 'leader',
  leader: 'g1',
  term: 1,
  revision: 1,
  members: names.map((name) => ({ name, role: 'voter' })),
});
const running = (...ids: string[]) => ids.map((id) => ({ id, address: `host:${id}` }));

it('names the gateways to add and remove when they differ from the membership', () => {
  expect(memberWarnings(running('g1', 'g2'), [status('g1', 'g2')])).toEqual([]);
  expect(memberWarnings(running('g1', 'g2'), [status('g1')])).toEqual([
    expect.stringMatching(/^g2 is not a member.*: lattice gateway add g2 host:g2$/),
  ]);
  expect(memberWarnings(running('g1'), [status('g1', 'g2')])).toEqual([
    expect.stringMatching(/^g2 is not running.*: lattice gateway remove g2$/),
  ]);
});

it('gives no warning without a leader, since the membership is unknown', () => {
  const { leader: _, ...without } = status();
  expect(memberWarnings(running('g1'), [without])).toEqual([]);
  expect(memberWarnings(running('g1'), [])).toEqual([]);
});
