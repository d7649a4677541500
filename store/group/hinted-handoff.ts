import type { WriteRequest } from '../engine/index.ts';
import type { Member } from './member.ts';
import { MemberOffline } from './remote-member.ts';

/** The most bytes of missed writes kept for all members. Writes beyond it, and all kept ones after a restart, are left to repair. */
const BYTES_MAX = 64 * 1024 * 1024;

/**
 * Hinted handoff (DeCandia et al. 2007, Dynamo, 4.6): keeps the writes that an owner missed until it returns. Members are
 * identified by index.
 */
export class HintedHandoff {
  readonly #byMember = new Map<number, WriteRequest[]>();
  #bytes = 0;
  dropped = 0;

  has(member: number): boolean {
    return this.#byMember.has(member);
  }

  keep(member: number, request: WriteRequest): void {
    const { byteLength } = request.body;
    if (this.#bytes + byteLength > BYTES_MAX) {
      this.dropped++;
      return;
    }
    this.#bytes += byteLength;
    const kept = this.#byMember.getOrInsert(member, []);
    // Drops the fencing token, which another owner already checked, so that a newer token cannot block the replay.
    kept.push({ ...request, fence: undefined });
  }

  /** Replays a member's missed writes in order. Rejects with STORE_MEMBER_AWAY, keeping the undelivered ones. */
  async deliver(place: number, member: Pick<Member, 'write'>): Promise<void> {
    const kept = this.#byMember.get(place) ?? [];
    for (let next = kept[0]; next !== undefined; next = kept[0]) {
      await member.write(next).catch((error: unknown) => {
        // A rejected write (for a policy that the member lacks, say) would block the queue forever, so it is left to repair.
        if (error instanceof MemberOffline) throw error;
      });
      kept.shift();
      this.#bytes -= next.body.byteLength;
    }
    this.#byMember.delete(place);
  }
}
