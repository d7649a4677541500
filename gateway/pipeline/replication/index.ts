export { BehindNotices, type BehindNoticesOptions } from './behind-notices.ts';
export { Coverage } from './coverage.ts';
export { RecentLatency } from './latency.ts';
export { type Owners, placedOwners } from './owners.ts';
export { cutProgress, progressBelow, type ReplicationProgress, replicationProgressSchema } from './progress.ts';
export { type Consistency, Replicator, type ReplicatorOptions, type TargetStatus } from './replicator.ts';
export { RewriteProbes } from './rewrites.ts';
export type { RejectedRecord } from './target.ts';
