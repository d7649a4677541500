import { LatticeError } from '../../../../../core/base/errors/index.ts';

/**
 * The appends in flight to one follower, oldest first. When it is full, the leader sends no more entries until one is
 * acknowledged, which limits the memory that a slow follower costs. Based on etcd-io/raft, tracker/inflights.go.
 */
export class Inflights {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  readonly #sent: { lastIndex: number; bytes: number }[] = [];
  #bytes = 0;

  /** bytesMax 0 means no limit. The last message may exceed bytesMax. */
  constructor(messagesMax: number, bytesMax: number) {
    this.#messagesMax = messagesMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#sent.length;
  }

  get isFull(): boolean {
    return this.#sent.length >= this.#messagesMax || (this.#bytesMax > 0 && this.#bytes >= this.#bytesMax);
  }

  /** Records a sent message by its last index, which must increase. Throws INTERNAL when full. */
  add(lastIndex: number, bytes: number): void {
    if (this.isFull) throw new LatticeError('INTERNAL', `append to index ${lastIndex} sent beyond the window`);
    this.#sent.push({ lastIndex, bytes });
    this.#bytes += bytes;
  }

  /** Frees all messages that end at or below the acknowledged index. */
  freeUpTo(index: number): void {
    let freed = 0;
    for (const message of this.#sent) {
      if (message.lastIndex > index) break;
      this.#bytes -= message.bytes;
      freed++;
    }
    if (freed > 0) this.#sent.splice(0, freed);
  }

  reset(): void {
    this.#sent.length = 0;
    this.#bytes = 0;
  }
}
