export { Election, type Leader } from './election.ts';
export { claimFence, fencedTransaction, isHolder } from './fenced.ts';
export { type FollowDeps, type Followed, type FollowHandlers, follow } from './follow.ts';
export { type HeldLock, Lock, lockPrefix } from './lock.ts';
export { type RecipeDeps, retrying } from './retry.ts';
export { Session } from './session.ts';
