import { isTransferVote, type Message } from '../raft/index.ts';

/** Leader messages whose responses extend the leader's lease. */
const LEADER_MESSAGE_TYPES = new Set<Message['type']>(['MsgApp', 'MsgHeartbeat', 'MsgSnap']);

/**
 * Lease reads require every member that has heard the leader to vote for no other for a while, even if it has since seen a higher
 * term and forgotten its leader. A member that has just started also waits, since it does not know what it heard before.
 */
export class LeasePromise {
  readonly #electionTicks: number;
  #untilTick: number;

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks;
    this.#untilTick = electionTicks;
  }

  /** Whether a message must be ignored. Call it for every incoming message, with the member's own `term` and `tick`. */
  forbids(message: Message, term: number, tick: number): boolean {
    const { type } = message;
    if (LEADER_MESSAGE_TYPES.has(type) && message.term >= term) this.#untilTick = tick + this.#electionTicks;
    const isVote = type === 'MsgPreVote' || type === 'MsgVote';
    return isVote && tick < this.#untilTick && !isTransferVote(message);
  }
}
