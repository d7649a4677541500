import type { Placement } from '../../core/store-client/index.ts';
import type { WriteOutcome, WriteRequest } from '../engine/index.ts';
import type { Member } from './member.ts';
import { MemberOffline } from './remote-member.ts';
import type { LineSplitter } from './split-lines.ts';

export interface SpreadOptions {
  members: readonly Member[];
  placement: Placement;
  splitter: LineSplitter;
  /** For lines without a stamp. */
  wallMs: number;
  isAway(member: number): boolean;
  onAway(error: MemberOffline): void;
  /** Told of what another owner has taken, before the sender is. */
  onMissed(member: number, request: WriteRequest): void;
}

const NS_PER_MS = 1_000_000n;
/** Any part will do for lines that no store can read. */
const UNREADABLE_PART = 0;

/** Writes each line to the owners of its part. Rejects when of some part none has taken its lines; the same ones are to be sent again. */
export async function spreadWrite(request: WriteRequest, options: SpreadOptions): Promise<WriteOutcome> {
  const { placement, splitter, wallMs } = options;
  const stamp = (BigInt(Math.round(wallMs)) * NS_PER_MS) / request.stampUnitNs;
  const parts = splitter.split(request.body, stamp, UNREADABLE_PART);
  // Parts with the same owners go together.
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
  const { members, isAway, onAway, onMissed } = options;
  // One that is away is tried when there is nobody else: then the sender hears of it.
  const there = owners.filter((owner) => !isAway(owner));
  const asked = there.length > 0 ? there : owners;
  const results = await Promise.allSettled(asked.map((owner) => (members[owner] as Member).write(request)));
  for (const result of results) {
    if (result.status === 'rejected' && result.reason instanceof MemberOffline) onAway(result.reason);
  }
  const outcomes = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
  const [first] = outcomes;
  if (first === undefined) throw (results[0] as PromiseRejectedResult).reason;
  // Whoever has seen a greater token is right.
  const fenced = outcomes.find(({ fencedBy }) => fencedBy !== undefined);
  if (fenced !== undefined) return fenced;
  // One that is away and took it all the same gets it again, behind what it missed before.
  for (const owner of owners) if (isAway(owner) || !asked.includes(owner)) onMissed(owner, request);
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
