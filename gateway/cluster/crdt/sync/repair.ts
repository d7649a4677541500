import { covers, DIGEST_FANOUT, type State, SUM_BYTES, sameVector, type VersionVector } from '../core/index.ts';
import type { RepairMessage, Sending } from './messages.ts';

/**
 * Anti-entropy by hash tree: finds the buckets in which two replicas differ and transfers them. Needed when a replica was offline
 * so long that tombstones it missed were pruned, or when replicas at the same version differ. One side offers its bucket hashes,
 * and the other requests what it needs, carrying the exchange's state in the messages.
 */
export class Repair {
  readonly #state: State;
  /** Each peer's request for hash buckets. It is answered with the next flush, since only durable data may be sent. */
  readonly #wanted = new Map<string, Extract<RepairMessage, { type: 'wantBuckets' }>>();
  /** For each peer in a hash tree repair: its version vector when it sent its bucket hashes, and ours when we compared them. */
  readonly #compared = new Map<string, { offered: VersionVector; known: VersionVector }>();

  constructor(state: State) {
    this.#state = state;
  }

  offer(cause: RepairMessage['cause']): RepairMessage {
    return { type: 'groups', cause, vector: this.#state.vector(), groups: this.#state.digest.groups() };
  }

  answer(to: string, message: Exclude<RepairMessage, { type: 'buckets' }>): Sending | undefined {
    const { cause, vector } = message;
    const { digest } = this.#state;
    switch (message.type) {
      case 'groups': {
        this.#compared.set(to, { offered: vector, known: this.#state.vector() });
        const groups = differing(digest.groups(), message.groups);
        if (groups.length > 0) return { type: 'send', to, message: { type: 'wantGroups', cause, vector, groups } };
        return { type: 'send', to, message: { type: 'wantBuckets', cause, vector, buckets: [] } };
      }
      case 'wantGroups': {
        const groups = message.groups.map((group) => ({ group, sums: digest.bucketsOf(group) }));
        return { type: 'send', to, message: { type: 'sums', cause, vector, groups } };
      }
      case 'sums': {
        const buckets = message.groups.flatMap(({ group, sums }) =>
          differing(digest.bucketsOf(group), sums).map((bucket) => group * DIGEST_FANOUT + bucket),
        );
        return { type: 'send', to, message: { type: 'wantBuckets', cause, vector, buckets } };
      }
      case 'wantBuckets':
        this.#wanted.set(to, message);
        return undefined;
    }
  }

  /**
   * Whether the hash buckets that matched at the comparison still match. Otherwise an entry since received from a third replica,
   * which the sender had already removed, would stay forever, because the removal is not sent again.
   */
  isStillTrue(from: string, { vector, buckets }: Extract<RepairMessage, { type: 'buckets' }>): boolean {
    const compared = this.#compared.get(from);
    if (compared === undefined || !sameVector(compared.offered, vector)) return false;
    const news = this.#state.newsOutside(new Set(buckets.map(({ bucket }) => bucket)), compared.known);
    return news?.every((entry) => !covers(vector, entry)) ?? false;
  }

  takeAnswers(): Sending[] {
    const answers = [...this.#wanted].map(([to, { cause, vector, buckets }]): Sending => {
      const wanted = new Set(buckets);
      const news = this.#state.newsOutside(wanted, vector);
      // The compared bucket hashes are outdated, so restart the repair.
      if (news === undefined) return { type: 'send', to, message: this.offer(cause) };
      const [at, contents] = [this.#state.vector(), this.#state.buckets(wanted)];
      return {
        type: 'send',
        to,
        message: { type: 'buckets', cause, vector, at, floor: this.#state.floor, buckets: contents, news },
      };
    });
    this.#wanted.clear();
    return answers;
  }
}

function differing(one: Buffer, other: Buffer): number[] {
  const places: number[] = [];
  for (let at = 0; at < one.length; at += SUM_BYTES) {
    if (one.compare(other, at, at + SUM_BYTES, at, at + SUM_BYTES) !== 0) places.push(at / SUM_BYTES);
  }
  return places;
}
