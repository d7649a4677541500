import type { ConsensusStatus } from '../core/protocol/index.ts';
import type { MemberChange } from '../gateway/cluster/consensus/index.ts';
import { activeNodes, type Roster, raftMember, removedParts } from './roster.ts';

const VOTERS = { min: 3, max: 7 };
/** A learner within this many entries of the commit index has caught up. */
const LAG_MAX = 64;

/**
 * The leader's next step towards a Raft membership that matches the roster; empty if there is none. A group grows from one voter
 * straight to three, because two voters would lose their quorum with either node.
 */
export function nextMemberChanges(
  roster: Roster,
  { members, leader, commit = 0 }: Pick<ConsensusStatus, 'members' | 'leader' | 'commit'>,
): MemberChange[] {
  const gone = members.filter(({ name }) => removedParts(roster, 'gateway').includes(name));
  if (gone.length > 0) return gone.map(({ name }) => ({ change: 'remove', name }));
  const wanted = activeNodes(roster, 'gateway').map(raftMember);
  const assign = (role: 'voter' | 'learner', chosen: readonly { name: string }[]): MemberChange[] =>
    wanted
      .filter(({ name }) => chosen.some((each) => each.name === name))
      .map((each) => ({ change: 'add', role, ...each }));
  const missing = wanted.filter(({ name }) => !members.some((member) => member.name === name));
  if (missing.length > 0) return assign('learner', missing);
  // Raft has members that this node's roster does not list yet, so change nothing until the roster catches up.
  if (members.length > wanted.length) return [];
  const voters = members.filter(({ role }) => role === 'voter');
  const ready = members.filter(
    ({ role, isUp, match = 0 }) => role === 'learner' && isUp && match > Math.max(0, commit - LAG_MAX),
  );
  if (voters.length + ready.length >= VOTERS.min)
    return assign('voter', ready.slice(0, Math.max(0, VOTERS.max - voters.length)));
  return assign(
    'learner',
    voters.filter(({ name }) => name !== leader),
  );
}
