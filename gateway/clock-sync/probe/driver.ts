import type { KeyObject } from 'node:crypto';
import type { Clock, Timer } from '../../../core/base/time/index.ts';
import type { GatewayIdentity } from '../../cluster/transport/index.ts';
import { PROBE_LIMITS, type ProbeLimits } from './limits.ts';
import { decodePacket, draftReply, encodeProbe, type Probe, type Reply, randomToken, SEQUENCE_END } from './packet.ts';
import { Prober } from './prober.ts';
import { Refusals } from './refusals.ts';
import { Responder } from './responder.ts';
import type {
  ExchangeListener,
  ProbeCounters,
  ProbePathName,
  Refusal,
  RefusalReason,
  UnansweredListener,
} from './types.ts';

/** The first probe sequence number is the monotonic time in ms times this, so that a restarted driver never reuses a number. */
const SEQUENCES_PER_MS = 256;
const SEQUENCE_MS_MAX = SEQUENCE_END / SEQUENCES_PER_MS / 2;

/** Options for sending and answering clock probes, common to all paths (UDP, TCP and MQTT). */
export interface ProbeEndOptions {
  own: GatewayIdentity;
  /** Boot id of this process, the same on all paths. Generate it once with randomToken(). */
  boot: string;
  clock: Clock;
  limits?: Partial<ProbeLimits>;
  /** For tests. Default: 8 random bytes in hex. */
  nonce?: () => string;
}

export interface ProbeDriverOptions extends ProbeEndOptions {
  path: ProbePathName;
  key: KeyObject;
  /** Sends immediately or returns false; never queues. */
  send: (peer: string, bytes: Buffer) => boolean;
  onExchange: ExchangeListener;
  onUnanswered: UnansweredListener;
}

export interface Arrival {
  bytes: Buffer;
  /** The packet's source address, for logs and status output. */
  address: string;
  /** The gateway that the packet came from, if the transport identifies it. It must match the sender named in the packet. */
  bearer?: string;
  receivedMs: number;
  /** Maximum time that the packet may have waited before receivedMs; 0 if unknown. */
  waitedMsMax: number;
  /** Replies to the packet's source. Default: send to the sender's configured address. */
  reply?: (bytes: Buffer) => void;
}

interface Burst {
  left: number;
  timer: Timer | undefined;
}

/**
 * This gateway's end of clock probing over one path (UDP, TCP or MQTT): paces outgoing probes, answers incoming ones and counts
 * both.
 */
export class ProbeDriver {
  readonly #options: ProbeDriverOptions;
  readonly #limits: ProbeLimits;
  readonly #prober: Prober;
  readonly #responder: Responder;
  readonly #refusals: Refusals;
  #peers: ReadonlySet<string> = new Set();
  readonly #bursts = new Map<string, Burst>();
  #expiry: Timer | undefined;
  readonly #counters = { probesSent: 0, notSent: 0, exchanges: 0, unanswered: 0, answered: 0, rejectedLag: 0 };

  constructor(options: ProbeDriverOptions) {
    const { own, boot, clock, nonce = randomToken } = options;
    this.#options = options;
    this.#limits = { ...PROBE_LIMITS, ...options.limits };
    // The modulo keeps the sequence in range if the monotonic clock counts from 1970, as a fake one may.
    const firstSequence = (Math.floor(clock.monotonicMs()) % SEQUENCE_MS_MAX) * SEQUENCES_PER_MS;
    this.#prober = new Prober({ own, boot, nonce, firstSequence, limits: this.#limits });
    this.#responder = new Responder(this.#limits);
    this.#refusals = new Refusals(this.#limits.refusalsKeptMax);
  }

  setPeers(names: Iterable<string>): void {
    this.#peers = new Set(names);
    this.#responder.setPeers(this.#peers);
    for (const peer of this.#bursts.keys()) if (!this.#peers.has(peer)) this.#cancelBurst(peer);
  }

  probe(peer: string, count: number, spacingMs: number): void {
    this.#cancelBurst(peer);
    const probes = Math.min(count, this.#limits.burstProbesMax);
    this.#counters.notSent += count - probes;
    if (!this.#peers.has(peer)) {
      this.#notSent(peer, probes);
      return;
    }
    const burst: Burst = { left: probes, timer: undefined };
    this.#bursts.set(peer, burst);
    const next = (): void => {
      burst.left -= 1;
      if (burst.left > 0) burst.timer = this.#options.clock.setTimer(spacingMs, next);
      else this.#bursts.delete(peer);
      this.#sendProbe(peer);
    };
    next();
  }

  receive(arrival: Arrival): void {
    const { bytes, bearer } = arrival;
    const { own, key } = this.#options;
    const decoded = decodePacket(bytes, key);
    if ('fault' in decoded) {
      const { fault, sender } = decoded;
      if (fault === 'tag') this.#refuse(arrival, sender, 'forged');
      else this.#refuse(arrival, sender, 'malformed', `invalid packet of ${bytes.length} bytes: ${fault}`);
      return;
    }
    const { packet } = decoded;
    const { sender, receiver } = packet;
    if (receiver.site !== own.site || receiver.name !== own.name) {
      this.#refuse(arrival, sender, 'misdirected', `addressed to ${receiver.site}/${receiver.name}`);
    } else if (sender.site !== own.site) this.#refuse(arrival, sender, 'unknownPeer');
    else if (bearer !== undefined && bearer !== sender.name) {
      this.#refuse(arrival, sender, 'wrongPeer', `received from ${bearer}`);
    } else if (packet.kind === 'probe') this.#answer(packet, arrival);
    else this.#settle(packet, arrival);
  }

  counters(): ProbeCounters {
    return { ...this.#counters, refused: this.#refusals.counts() };
  }

  /** The latest rejected packet for each combination of reason, address and sender, newest first. */
  refusals(): Refusal[] {
    return this.#refusals.last();
  }

  /** Cancels all bursts and stops waiting for replies. Idempotent. */
  stop(): void {
    for (const { timer } of this.#bursts.values()) timer?.cancel();
    this.#bursts.clear();
    this.#expiry?.cancel();
  }

  #answer(probe: Probe, arrival: Arrival): void {
    const { own, boot, key, clock, send } = this.#options;
    const { receivedMs, waitedMsMax, reply = (bytes: Buffer) => send(probe.sender.name, bytes) } = arrival;
    const refusal = this.#responder.refusalOf(probe, receivedMs);
    if (refusal !== undefined) {
      this.#refuse(arrival, probe.sender, refusal);
      return;
    }
    const { nonce, sequence } = probe;
    const head = { kind: 'reply', sender: own, receiver: probe.sender, boot, nonce, sequence } as const;
    const draft = draftReply({ ...head, t2Ms: receivedMs, isLate: this.#isLate(waitedMsMax) }, key);
    reply(draft(clock.monotonicMs()));
    this.#counters.answered += 1;
  }

  #settle(reply: Reply, arrival: Arrival): void {
    const { path, onExchange } = this.#options;
    const { sender, boot, isLate } = reply;
    const settled = this.#prober.settle(reply, arrival.receivedMs);
    if ('refusal' in settled) {
      this.#refuse(arrival, sender, settled.refusal);
    } else if (isLate || this.#isLate(arrival.waitedMsMax)) {
      this.#counters.rejectedLag += 1;
    } else {
      this.#counters.exchanges += 1;
      onExchange({ peer: sender.name, boot, path, ...settled.stamps });
    }
  }

  #isLate(waitedMsMax: number): boolean {
    return waitedMsMax > this.#limits.lagMsMax;
  }

  #sendProbe(peer: string): void {
    const { key, clock, send } = this.#options;
    const probe = this.#prober.make(peer);
    if (probe === undefined) {
      this.#notSent(peer, 1);
      return;
    }
    const bytes = encodeProbe(probe, key);
    const t1Ms = clock.monotonicMs();
    if (!send(peer, bytes)) {
      this.#notSent(peer, 1);
      return;
    }
    this.#prober.sent(probe, t1Ms);
    this.#counters.probesSent += 1;
    if (this.#expiry === undefined) this.#armExpiry();
  }

  #notSent(peer: string, probes: number): void {
    const { path, onUnanswered } = this.#options;
    this.#counters.notSent += probes;
    onUnanswered({ peer, path, probes });
  }

  #cancelBurst(peer: string): void {
    const burst = this.#bursts.get(peer);
    if (burst === undefined) return;
    burst.timer?.cancel();
    this.#bursts.delete(peer);
    this.#counters.notSent += burst.left;
  }

  #armExpiry(): void {
    const { clock, path, onUnanswered } = this.#options;
    const dueMs = this.#prober.nextExpiryMs();
    this.#expiry = undefined;
    if (dueMs === undefined) return;
    // Wait at least 1 ms: timers may fire early, and a probe expires only after its deadline.
    const delayMs = Math.max(1, Math.ceil(dueMs - clock.monotonicMs()));
    this.#expiry = clock.setTimer(delayMs, () => {
      for (const [peer, probes] of this.#prober.expire(clock.monotonicMs())) {
        this.#counters.unanswered += probes;
        onUnanswered({ peer, path, probes });
      }
      this.#armExpiry();
    });
  }

  #refuse(arrival: Arrival, sender: GatewayIdentity | undefined, reason: RefusalReason, detail = ''): void {
    const { address, receivedMs } = arrival;
    this.#refusals.add({ reason, detail, address, sender, atMs: receivedMs });
  }
}
