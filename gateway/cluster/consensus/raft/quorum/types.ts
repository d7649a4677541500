import type { NodeId } from '../types.ts';

/** The highest log index that a member has acknowledged; undefined if unknown. */
export type AckedIndex = (id: NodeId) => number | undefined;

/** VoteLost: a majority of yes votes is no longer possible. */
export type VoteResult = 'VotePending' | 'VoteLost' | 'VoteWon';
