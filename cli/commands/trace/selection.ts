import type { TracedMessage } from '../../../core/protocol/index.ts';

/** Picks the first messages of a trace, and decides when each is worth reporting. */
export class Selection {
  readonly #count: number;
  /** The selected messages. They are kept here so that one is not lost if the node that reported it fails. */
  readonly #messages = new Map<string, TracedMessage>();
  readonly #reportedWaits = new Set<string>();

  constructor(count: number) {
    this.#count = count;
  }

  get counted(): TracedMessage[] {
    return [...this.#messages.values()].filter(({ outcome }) => outcome !== 'ignored');
  }

  get isComplete(): boolean {
    const { counted } = this;
    return counted.length === this.#count && counted.every(({ outcome }) => outcome !== 'waiting');
  }

  /** Returns the messages whose trace has just ended, and those that are now blocked for a new reason. */
  update(messages: readonly TracedMessage[]): { ended: TracedMessage[]; blocked: TracedMessage[] } {
    const ended: TracedMessage[] = [];
    const blocked: TracedMessage[] = [];
    for (const message of messages) {
      const known = this.#messages.get(message.id);
      if (known === undefined ? this.counted.length >= this.#count : known.outcome !== 'waiting') continue;
      this.#messages.set(message.id, message);
      if (message.outcome !== 'waiting') ended.push(message);
      else if (this.#isNewlyBlocked(message)) blocked.push(message);
    }
    return { ended, blocked };
  }

  #isNewlyBlocked({ hops }: TracedMessage): boolean {
    const before = this.#reportedWaits.size;
    for (const { state, node, code } of hops)
      if (state === 'waiting' && code) this.#reportedWaits.add(`${node} ${code}`);
    return this.#reportedWaits.size > before;
  }
}
