import type { GatewayIdentity } from '../../cluster/transport/index.ts';
import type { ProbeLimits } from './limits.ts';
import type { Probe, Reply } from './packet.ts';
import type { RefusalReason } from './types.ts';

/** The peer's processing time may appear longer than the round trip because of clock drift (1,000 ppm) and clock resolution. */
const HOLD_PER_ROUND_TRIP_MAX = 1.001;
const GRAIN_MS = 0.01;

export interface ProberOptions {
  own: GatewayIdentity;
  /** Boot id of our process: 8 bytes in hex. */
  boot: string;
  /** Returns 8 unpredictable bytes in hex. */
  nonce: () => string;
  /** Must exceed every sequence used earlier in this boot, e.g. by a thread that has exited. */
  firstSequence: number;
  limits: ProbeLimits;
}

interface Outstanding {
  peer: string;
  sequence: number;
  t1Ms: number;
}

interface Stamps {
  t1Ms: number;
  t2Ms: number;
  t3Ms: number;
  t4Ms: number;
}

export type Settled = { stamps: Stamps } | { refusal: RefusalReason };

/** Tracks probes awaiting a reply and accepts one timely reply for each. Pure: time is passed as an argument. */
export class Prober {
  readonly #options: ProberOptions;
  readonly #sequences = new Map<string, number>();
  /** Probes awaiting a reply, by nonce, in send order. */
  readonly #outstanding = new Map<string, Outstanding>();
  /** Whether each recently finished probe was answered or timed out, by nonce. */
  readonly #settled = new Map<string, 'answered' | 'timedOut'>();

  constructor(options: ProberOptions) {
    this.#options = options;
  }

  /** Creates a probe for a peer; undefined if too many are outstanding. */
  make(peer: string): Probe | undefined {
    const { own, boot, nonce, firstSequence, limits } = this.#options;
    if (this.#outstanding.size >= limits.outstandingMax) return undefined;
    const sequence = this.#sequences.get(peer) ?? firstSequence;
    this.#sequences.set(peer, sequence + 1);
    return { kind: 'probe', sender: own, receiver: { site: own.site, name: peer }, boot, nonce: nonce(), sequence };
  }

  sent({ receiver, nonce, sequence }: Probe, t1Ms: number): void {
    this.#outstanding.set(nonce, { peer: receiver.name, sequence, t1Ms });
  }

  /** Handles an authenticated reply addressed to us. */
  settle({ sender, nonce, sequence, t2Ms, t3Ms }: Reply, t4Ms: number): Settled {
    const probe = this.#outstanding.get(nonce);
    if (probe === undefined) return { refusal: this.#refusalOfSettled(nonce) };
    if (sender.name !== probe.peer) return { refusal: 'wrongPeer' };
    if (sequence !== probe.sequence) return { refusal: 'unasked' };
    const { t1Ms } = probe;
    if (t4Ms - t1Ms > this.#options.limits.timeoutMs) return { refusal: 'late' };
    this.#end(nonce, 'answered');
    const heldMs = t3Ms - t2Ms;
    const isPossible = heldMs >= 0 && heldMs <= (t4Ms - t1Ms) * HOLD_PER_ROUND_TRIP_MAX + GRAIN_MS;
    return isPossible ? { stamps: { t1Ms, t2Ms, t3Ms, t4Ms } } : { refusal: 'impossible' };
  }

  /** Drops timed-out probes and returns their count by peer. */
  expire(nowMs: number): Map<string, number> {
    const unanswered = new Map<string, number>();
    for (const [nonce, { peer, t1Ms }] of this.#outstanding) {
      if (nowMs - t1Ms <= this.#options.limits.timeoutMs) break;
      this.#end(nonce, 'timedOut');
      unanswered.set(peer, (unanswered.get(peer) ?? 0) + 1);
    }
    return unanswered;
  }

  /** Monotonic time of the next expiry; undefined if no probe is outstanding. */
  nextExpiryMs(): number | undefined {
    const [oldest] = this.#outstanding.values();
    return oldest === undefined ? undefined : oldest.t1Ms + this.#options.limits.timeoutMs;
  }

  #refusalOfSettled(nonce: string): RefusalReason {
    switch (this.#settled.get(nonce)) {
      case 'answered':
        return 'replayed';
      case 'timedOut':
        return 'late';
      case undefined:
        return 'unasked';
    }
  }

  #end(nonce: string, how: 'answered' | 'timedOut'): void {
    this.#outstanding.delete(nonce);
    this.#settled.set(nonce, how);
    const [oldest] = this.#settled.keys();
    if (this.#settled.size > this.#options.limits.settledMax && oldest !== undefined) this.#settled.delete(oldest);
  }
}
