import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { bestConsensusStatus, consensusText, consensusWarnings } from '../../../cli/views/cluster-table.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { nodeLogFs } from '../../../core/base/wal/index.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import { consensusCauseOf } from '../../../core/protocol/status/consensus-status.ts';
import { markRolledBack, openRaftStorage } from '../../../gateway/cluster/consensus/storage/index.ts';

type Member = ConsensusStatus['members'][number];

const follower: ConsensusStatus = {
  driver: 'raft',
  role: 'follower',
  leader: 'g1',
  term: 3,
  revision: 9,
  members: [
    { name: 'g1', role: 'voter', isUp: true, roundTripMs: 1.2 },
    { name: 'g2', role: 'voter' },
    { name: 'g3', role: 'learner', isUp: false },
  ],
};
const leader: ConsensusStatus = { ...follower, role: 'leader', revision: 10 };
const { leader: _, ...without } = follower;
const candidate: ConsensusStatus = { ...without, role: 'candidate', term: 8 };

describe('the consensus table', () => {
  it('uses the leader, else a gateway that knows one, even if another has a newer term', () => {
    expect(bestConsensusStatus([candidate, follower, leader])).toBe(leader);
    expect(bestConsensusStatus([candidate, follower])).toBe(follower);
    expect(bestConsensusStatus([])).toBeUndefined();
  });

  it('names the leader, the term, and the state of each member', () => {
    const text = consensusText([follower]) as string;
    expect(text).toContain('g1 is the leader, term 3, revision 9');
    expect(text).toMatch(/^g1 +leader +up +1\.2 ms/m);
    expect(text).toMatch(/^g3 +learner +UNREACHABLE/m);
  });

  it('shows suspected members and discovered gateways', () => {
    const [g1, g2, g3] = follower.members as [Member, Member, Member];
    const members: Member[] = [
      { ...g1, seems: 'alive' },
      { ...g2, seems: 'suspect' },
      { ...g3, seems: 'dead' },
    ];
    const found = [{ name: 'g4', address: '10.0.0.4:7400', by: 'mdns' as const, seenAgoMs: 12 }];
    const text = consensusText([{ ...follower, members, found }]) as string;
    expect(text).toMatch(/^g1 +leader +up /m);
    expect(text).toMatch(/^g2 +voter +SUSPECT/m);
    expect(text).toMatch(/^g3 +learner +DEAD/m);
    expect(text).toContain('1 of 2 voters online: no quorum.');
    expect(text).toContain('lattice gateway add g4 10.0.0.4:7400');
  });

  it('shows how many more failures the quorum survives', () => {
    const site = (states: Member['seems'][]): ConsensusStatus => ({
      ...leader,
      members: states.map((seems, at) => ({ name: `g${at + 1}`, role: 'voter', seems })),
    });
    const text = (...states: Member['seems'][]) => consensusText([site(states)]) as string;
    expect(text('alive', 'alive', 'alive')).not.toContain('voters online');
    expect(text('alive', 'alive', 'dead')).toMatch(/2 of 3 voters online: one more failure loses quorum\.$/);
    expect(text('alive', 'alive', 'alive', 'alive', 'left')).toMatch(
      /4 of 5 voters online: quorum survives losing 1 more\.$/,
    );
  });

  it('reports a missing leader, and why a gateway is not participating', () => {
    expect(consensusText([candidate])).toContain('NO LEADER');
    const failed: ConsensusStatus = { ...candidate, role: 'failed', reason: 'Its log is damaged' };
    const told = consensusWarnings([
      { id: 'g2', agreement: failed },
      { id: 'g1', agreement: leader },
    ]);
    expect(told).toHaveLength(1);
    expect(told[0]).toMatch(/^g2 is out of the cluster: Its log is damaged\. To rejoin: lattice gateway remove g2/);
  });

  it('advises waiting after the error that rolled-back storage really gives', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'lattice-rolled-back-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    await markRolledBack(folder, nodeLogFs);
    const error = await openRaftStorage(folder, { clock: systemClock }).catch((thrown) => thrown);
    const failure = { reason: error.message, cause: consensusCauseOf(error) };
    const [warning] = consensusWarnings([{ id: 'g2', agreement: { ...candidate, role: 'failed', ...failure } }]);
    expect(warning).toContain('It rejoins by itself');
  });
});
