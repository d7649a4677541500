import { asBuffer } from '../../../../core/base/bytes/index.ts';
import type { ErrorCode } from '../../../../core/base/errors/index.ts';
import type { Message, ReadState } from '../raft/index.ts';

export interface Read {
  id: string;
  query: unknown;
  deadlineMs: number;
}

interface Round {
  number: number;
  reads: Read[];
  startedMs: number;
  askedAtTick: number;
}

/**
 * Linearizable reads by ReadIndex (Ongaro 2014, section 6.4): the leader confirms its leadership with a round of heartbeats, and
 * the read is served once all earlier commits are applied here. Reads that arrive during a round share the next one.
 */
export class Reads {
  readonly #owner: number;
  readonly #ask: (context: Uint8Array) => void;
  readonly #retryTicks: number;
  #nextRound = 1;
  #waiting: Read[] = [];
  #asked: Round | undefined;
  /** Reads for which the leader has confirmed its leadership, waiting for their index to be applied. */
  #confirmed: { index: number; reads: Read[] }[] = [];
  #confirmedSinceMs = Number.NEGATIVE_INFINITY;

  constructor(owner: number, retryTicks: number, ask: (context: Uint8Array) => void) {
    this.#owner = owner;
    this.#retryTicks = retryTicks;
    this.#ask = ask;
  }

  get size(): number {
    return (
      this.#waiting.length +
      (this.#asked?.reads.length ?? 0) +
      this.#confirmed.reduce((n, it) => n + it.reads.length, 0)
    );
  }

  /** Start time of the last heartbeat round that a majority acknowledged. The leader's read lease is measured from it. */
  get confirmedSinceMs(): number {
    return this.#confirmedSinceMs;
  }

  /** Ends the read lease. Call it on a new leader or term, for which earlier heartbeat confirmations are invalid. */
  forgetLease(): void {
    this.#confirmedSinceMs = Number.NEGATIVE_INFINITY;
  }

  add(read: Read, tick: number, nowMs: number): void {
    this.#waiting.push(read);
    if (this.#asked === undefined) this.#begin(tick, nowMs);
  }

  /** Adds a read that needs no heartbeat round, because the leader holds a lease and knows that `index` is committed. */
  addConfirmed(read: Read, index: number): void {
    this.#confirmed.push({ index, reads: [read] });
  }

  /** Starts a round of heartbeats to confirm leadership, even though no read is waiting. */
  probe(tick: number, nowMs: number): void {
    if (this.#asked === undefined) this.#begin(tick, nowMs);
  }

  /**
   * Retries the round in case a message was lost. It reuses the context unless the leader changed (`isNow`), because the round
   * trip may just be slow and the first response must still count.
   */
  retry(tick: number, nowMs: number, isNow: boolean): void {
    const asked = this.#asked;
    if (asked === undefined || (!isNow && tick - asked.askedAtTick < this.#retryTicks)) return;
    if (!isNow) {
      asked.askedAtTick = tick;
      this.#ask(encodeContext(this.#owner, asked.number));
      return;
    }
    this.#waiting = [...asked.reads, ...this.#waiting];
    this.#asked = undefined;
    this.#begin(tick, nowMs);
  }

  /**
   * Makes the context of a forwarded read unique. Raft identifies reads by context, so with a duplicated request, heartbeat
   * responses for the first copy would confirm the second and all reads in between.
   */
  distinct(message: Message): Message {
    if (message.type !== 'MsgReadIndex' || message.context === undefined) return message;
    const context = Buffer.concat([message.context, encodeContext(this.#owner, this.#nextRound++)]);
    return { ...message, context };
  }

  confirm({ index, requestContext }: ReadState, tick: number, nowMs: number): void {
    const round = decodeContext(requestContext);
    const asked = this.#asked;
    if (asked === undefined || round === undefined || round.owner !== this.#owner || round.number !== asked.number)
      return;
    this.#asked = undefined;
    this.#confirmedSinceMs = asked.startedMs;
    if (asked.reads.length > 0) this.#confirmed.push({ index, reads: asked.reads });
    if (this.#waiting.length > 0) this.#begin(tick, nowMs);
  }

  /** Removes and returns the reads that can be served at this applied index. */
  ready(appliedIndex: number): Read[] {
    if (this.#confirmed.length === 0) return [];
    const ready = this.#confirmed.filter(({ index }) => index <= appliedIndex);
    if (ready.length === 0) return [];
    this.#confirmed = this.#confirmed.filter(({ index }) => index > appliedIndex);
    return ready.flatMap(({ reads }) => reads);
  }

  expire(nowMs: number, refuse: (id: string, code: ErrorCode, reason: string) => void): void {
    if (this.size === 0) return;
    const inTime = ({ id, deadlineMs }: Read): boolean => {
      if (nowMs < deadlineMs) return true;
      refuse(id, 'COORDINATION_TIMEOUT', 'No leader confirmed its quorum before the timeout.');
      return false;
    };
    this.#waiting = this.#waiting.filter(inTime);
    if (this.#asked !== undefined) this.#asked.reads = this.#asked.reads.filter(inTime);
    // Also drop batches whose reads have all expired, or they would pile up while a full disk stops entries from being applied.
    this.#confirmed = this.#confirmed.flatMap(({ index, reads }) => {
      const left = reads.filter(inTime);
      return left.length === 0 ? [] : [{ index, reads: left }];
    });
  }

  #begin(tick: number, nowMs: number): void {
    const number = this.#nextRound++;
    this.#asked = { number, reads: this.#waiting, startedMs: nowMs, askedAtTick: tick };
    this.#waiting = [];
    this.#ask(encodeContext(this.#owner, number));
  }
}

const CONTEXT_BYTES = 16;

/**
 * Encodes a ReadIndex context: the requester's id and its heartbeat round number; a leader appends its own pair. `owner` is
 * unique to each run of a member, so that a response from before a restart is not mistaken for a new one.
 */
function encodeContext(owner: number, number: number): Uint8Array {
  const context = Buffer.allocUnsafe(CONTEXT_BYTES);
  context.writeDoubleBE(owner, 0);
  context.writeDoubleBE(number, 8);
  return context;
}

function decodeContext(context: Uint8Array): { owner: number; number: number } | undefined {
  if (context.length < CONTEXT_BYTES) return undefined;
  const bytes = asBuffer(context);
  return { owner: bytes.readDoubleBE(0), number: bytes.readDoubleBE(8) };
}
