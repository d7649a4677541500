import { Raft } from '../../../../gateway/cluster/consensus/raft/raft.ts';
import { ElectionBackoff } from '../../../../gateway/cluster/consensus/replica/election-backoff.ts';
import { PLAIN } from './aim.ts';
import { type PlantedBug, replace } from './plant.ts';

export const ELECTION_BUGS: readonly PlantedBug[] = [
  {
    name: 'a member stands for election without asking whether it could win',
    // Allow a second election, since the isolated member may be the leader.
    scenario: { ...PLAIN, faultsEndMs: 5_000, isHaunted: false, electionsMax: 2 },
    faults: (random) => {
      const process = 1 + random.below(3);
      return [1_000, 2_000, 3_000, 4_000].map((atMs) => ({ kind: 'partition', atMs, side: [process], forMs: 600 }));
    },
    plant: () =>
      replace(
        Raft.prototype,
        'reset',
        (right) =>
          function (this: Raft, term) {
            Object.assign(this.config, { preVote: false });
            right.call(this, term);
          },
      ),
  },
  {
    name: 'time-outs run on while a vote is being written',
    profile: 'calm',
    scenario: { ...PLAIN, diskSlowness: 300, slowDisks: 3 },
    plant: () => replace(ElectionBackoff.prototype, 'countOf', () => (electionTicks) => electionTicks),
  },
  {
    name: 'a candidate with a fast disk does not wait longer for those of others',
    profile: 'calm',
    scenario: { ...PLAIN, diskSlowness: 1_500, slowDisks: 2 },
    plant: () =>
      replace(
        ElectionBackoff.prototype,
        'countOf',
        (right) =>
          function (this: ElectionBackoff, electionTicks, isWritingVote) {
            return right.call(this, electionTicks, isWritingVote, 0);
          },
      ),
  },
];
