import type { Placement } from '../../core/clients/store-client/index.ts';
import type { WriteOutcome, WriteRequest } from '../engine/index.ts';
import type { Member } from './member.ts';
import { MemberOffline } from './remote-member.ts';
import type { LineSplitter } from './split-lines.ts';

export interface SpreadOptions {
  members: readonly Member[];
  placement: Placement;
  splitter: LineSplitter;
  /** The timestamp for lines that have none. */
  wallMs: number;
  isDown(member: number): boolean;
  onDown(error: MemberOffline): void;
  /** Called for each owner that missed a write, before the write is acknowledged. */
  onMissed(member: number, request: WriteRequest): void;
}

const NS_PER_MS = 1_000_000n;
/** The partition that gets malformed lines; any would do, since its store only reports the error. */
const UNREADABLE_PART = 0;

/** Writes each line to its partition's owners. Rejects if some partition had no successful owner; the sender should then retry. */
export async function spreadWrite(request: WriteRequest, options: SpreadOptions): Promise<WriteOutcome> {
  const { placement, splitter, wallMs } = options;
  const stamp = (BigInt(Math.round(wallMs)) * NS_PER_MS) / request.stampUnitNs;
  const parts = splitter.split(request.body, stamp, UNREADABLE_PART);
  // Partitions with the same owners share a request.
  const byOwners = Map.groupBy(parts, ([part]) => placement.ownersOf(part).toSorted().join());
  const outcomes = await Promise.all(
    [...byOwners.values()].map((some) => {
      const [first] = some as [[number, Uint8Array]];
      const body = Buffer.concat(some.map(([, lines]) => lines));
      return writeTo(placement.ownersOf(first[0]), { ...request, body }, options);
    }),
  );
  return united(outcomes);
}

async function writeTo(
  owners: readonly number[],
  request: WriteRequest,
  options: SpreadOptions,
): Promise<WriteOutcome> {
  const { members, isDown, onDown, onMissed } = options;
  // If all owners are marked down, try them anyway, so that the sender gets a real error.
  const there = owners.filter((owner) => !isDown(owner));
  const asked = there.length > 0 ? there : owners;
  const results = await Promise.allSettled(asked.map((owner) => (members[owner] as Member).write(request)));
  for (const result of results) {
    if (result.status === 'rejected' && result.reason instanceof MemberOffline) onDown(result.reason);
  }
  const outcomes = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
  const [first] = outcomes;
  if (first === undefined) throw (results[0] as PromiseRejectedResult).reason;
  // One owner that has seen a higher token is enough to fence the write.
  const fenced = outcomes.find(({ fencedBy }) => fencedBy !== undefined);
  if (fenced !== undefined) return fenced;
  // Queues the write for an owner marked down even if it accepted it, so that replaying its missed writes keeps their order.
  for (const owner of owners) if (isDown(owner) || !asked.includes(owner)) onMissed(owner, request);
  return first;
}

function united(outcomes: readonly WriteOutcome[]): WriteOutcome {
  const dropReason = outcomes.find((one) => one.dropReason !== undefined)?.dropReason;
  const tokens = outcomes.flatMap(({ fencedBy }) => fencedBy ?? []);
  return {
    stored: outcomes.reduce((sum, { stored }) => sum + stored, 0),
    malformed: outcomes.flatMap(({ malformed }) => malformed),
    dropped: outcomes.reduce((sum, { dropped }) => sum + dropped, 0),
    ...(dropReason === undefined ? {} : { dropReason }),
    ...(tokens.length === 0 ? {} : { fencedBy: Math.max(...tokens) }),
  };
}
