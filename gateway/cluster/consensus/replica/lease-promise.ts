import { isTransferVote, type Message } from '../raft/index.ts';

/** By these a leader is heard, and what is answered to them it counts on. */
const OF_LEADER = new Set<Message['type']>(['MsgApp', 'MsgHeartbeat', 'MsgSnap']);

/**
 * A leader that leases its reads counts on every member that has heard it to vote for nobody else for a while: also when that one has heard
 * of a higher term since, and forgotten its leader. One that has only just begun does not know what it heard before.
 */
export class LeasePromise {
  readonly #electionTicks: number;
  #untilTick: number;

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks;
    this.#untilTick = electionTicks;
  }

  /** Whether a message may not be answered; to be asked about each that comes. `term` and `tick` are the member's own. */
  forbids(message: Message, term: number, tick: number): boolean {
    const { type } = message;
    if (OF_LEADER.has(type) && message.term >= term) this.#untilTick = tick + this.#electionTicks;
    const isVote = type === 'MsgPreVote' || type === 'MsgVote';
    return isVote && tick < this.#untilTick && !isTransferVote(message);
  }
}
