import type { WriteRequest } from '../engine/index.ts';
import type { Member } from './member.ts';
import { MemberOffline } from './remote-member.ts';

/** Of all members together. What is beyond is left to repair, as is all of it when this process ends. */
const BYTES_MAX = 64 * 1024 * 1024;

/**
 * Writes that one owner has taken and another could not, for when that one is back: hinted handoff (DeCandia et al. 2007, Dynamo, 4.6).
 * Members are named by their places in the group.
 */
export class MissedWrites {
  readonly #byMember = new Map<number, WriteRequest[]>();
  #bytes = 0;
  /** Writes for which there was no room. */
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
    const kept = this.#byMember.get(member) ?? [];
    this.#byMember.set(member, kept);
    // Its token was looked at when the other owner took it: a later one seen since must not keep it out.
    kept.push({ ...request, fence: undefined });
  }

  /** Gives a member what it missed, in order. Rejects with STORE_MEMBER_AWAY, and keeps what it has not taken. */
  async deliver(place: number, member: Pick<Member, 'write'>): Promise<void> {
    const kept = this.#byMember.get(place) ?? [];
    for (let next = kept[0]; next !== undefined; next = kept[0]) {
      await member.write(next).catch((error: unknown) => {
        // What it refuses, for a policy that it has not got yet, is left to repair: it would refuse it for ever.
        if (error instanceof MemberOffline) throw error;
      });
      kept.shift();
      this.#bytes -= next.body.byteLength;
    }
    this.#byMember.delete(place);
  }
}
