import { ClockFilter, type NtpSample } from './clock-filter.ts';
import {
  decodePacket,
  encodePacket,
  LEAP_UNSYNCHRONISED,
  MODE,
  type NtpPacket,
  type PacketFault,
  STRATUM_KISS,
  STRATUM_UNSYNCHRONISED,
} from './packet.ts';
import { PendingRequests } from './pending-requests.ts';
import { refidText } from './refid.ts';
import { NO_STAMP, stampToMs } from './timestamp.ts';

/** Limit of the backoff after RATE kiss-o'-death packets: 2^10 s, RFC 5905's usual maximum. */
const POLL_MS_MAX = 1_024_000;
/** Precision of a monotonic clock reading, including the rounding of a current timestamp to a double. */
const OWN_PRECISION_MS = 0.001;

export interface AssociationOptions {
  /** Returns an unpredictable, nonzero 64-bit number. */
  nonce(): bigint;
  /** Default: 4. */
  version: 3 | 4;
  /** Number of initial requests that do not wait for the poll interval (iburst). */
  burstPackets: number;
  burstSpacingMs: number;
  /** Poll interval, until the server requests a longer one. */
  pollMs: number;
  /** Samples and estimates whose maximum error from UTC exceeds this are discarded (RFC 5905, MAXDIST). */
  rootDistanceMsMax: number;
  /** Maximum frequency error of the monotonic clock (RFC 5905, PHI). */
  frequencyTolerancePpm: number;
}

/** Why a datagram yielded no sample. The first group covers datagrams that are not a response to our request. */
export type Rejection =
  | PacketFault
  | 'wrongMode'
  | 'wrongVersion'
  | 'unsolicited'
  | 'bogusOrigin'
  | 'replay'
  // The remaining reasons are for genuine responses to our request that cannot be used.
  | 'kissRate'
  | 'kissDeny'
  | 'kissOther'
  | 'unsynchronised'
  | 'stratumUnsynchronised'
  | 'zeroTransmit'
  | 'impossibleTimes'
  | 'rootDistanceTooLarge';

export type Reception = { sample: NtpSample; rejected?: never } | { rejected: Rejection };

/** UTC according to one server. */
export interface NtpEstimate {
  /** UTC minus the local monotonic clock. */
  offsetMs: number;
  atMonotonicMs: number;
  /** Root distance: the maximum error, provided that the server reports its own error correctly. */
  uncertaintyMs: number;
  delayMs: number;
  stratum: number;
  refid: string;
}

/** Client state for one NTP server (RFC 5905, sections 8 to 10). Does no I/O. */
export class Association {
  readonly #options: AssociationOptions;
  readonly #filter: ClockFilter;
  readonly #requests = new PendingRequests();
  readonly #rejected: Partial<Record<Rejection, number>> = {};
  #burstLeft: number;
  #pollMs: number;
  #reach = 0;
  #kissCode: string | undefined;
  #lastRefusal: Rejection | undefined;
  #isEnded = false;

  constructor(options: AssociationOptions) {
    this.#options = options;
    this.#filter = new ClockFilter(options.frequencyTolerancePpm);
    this.#burstLeft = options.burstPackets;
    this.#pollMs = options.pollMs;
  }

  /** The server denied access (DENY, RSTR) and must not be polled again. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** The last eight polls, the latest in the lowest bit: 1 where the poll gave a sample. */
  get reach(): number {
    return this.#reach;
  }

  get isInBurst(): boolean {
    return this.#burstLeft > 0;
  }

  /** How long after the last request the next one is due. */
  get waitMs(): number {
    return this.isInBurst ? this.#options.burstSpacingMs : this.#pollMs;
  }

  /** The code of the server's last kiss-o'-death packet; cleared by the next valid sample. */
  get kissCode(): string | undefined {
    return this.#kissCode;
  }

  /** Why the server's last response was unusable. Cleared by a usable response or an unanswered poll. */
  get lastRefusal(): Rejection | undefined {
    return this.#lastRefusal;
  }

  get rejected(): Readonly<Partial<Record<Rejection, number>>> {
    return this.#rejected;
  }

  /** The request to send right now. */
  request(nowMs: number): Buffer {
    this.missed();
    if (this.#burstLeft > 0) this.#burstLeft -= 1;
    const transmit = this.#options.nonce();
    this.#requests.add(transmit, nowMs);
    return encodePacket({
      leap: 0,
      version: this.#options.version,
      mode: MODE.client,
      stratum: 0,
      pollLog2S: 0,
      precisionLog2S: 0,
      rootDelayMs: 0,
      rootDispersionMs: 0,
      refid: 0,
      reference: NO_STAMP,
      origin: NO_STAMP,
      receive: NO_STAMP,
      transmit,
    });
  }

  /** Shifts the reach register for a new poll. Call it directly if the request could not be sent. */
  missed(): void {
    if (!this.#requests.isLastAnswered) this.#lastRefusal = undefined;
    this.#reach = (this.#reach << 1) & 0xff;
    if (this.#reach === 0) this.#filter.clear();
  }

  /** Handles a datagram from the server's address. */
  receive(datagram: Uint8Array, receivedMonotonicMs: number): Reception {
    const decoded = decodePacket(datagram);
    if (decoded.fault !== undefined) return this.#reject(decoded.fault);
    const { packet } = decoded;
    if (packet.mode !== MODE.server) return this.#reject('wrongMode');
    if (packet.version !== this.#options.version) return this.#reject('wrongVersion');
    const question = this.#requests.take(packet.origin);
    if ('refused' in question) return this.#reject(question.refused);
    const answer = this.#sampleOf(packet, question.sentMonotonicMs, receivedMonotonicMs);
    if (typeof answer === 'string') {
      this.#lastRefusal = answer;
      return this.#reject(answer);
    }
    this.#reach |= 1;
    this.#kissCode = undefined;
    this.#lastRefusal = undefined;
    this.#filter.add(answer);
    return { sample: answer };
  }

  /** Undefined if the last eight polls failed, or the root distance exceeds rootDistanceMsMax. */
  estimate(nowMs: number): NtpEstimate | undefined {
    const best = this.#isEnded ? undefined : this.#filter.best(nowMs);
    if (best === undefined || best.rootDistanceMs > this.#options.rootDistanceMsMax) return undefined;
    const { offsetMs, delayMs, stratum, refid } = best.sample;
    return {
      offsetMs,
      atMonotonicMs: nowMs,
      uncertaintyMs: best.rootDistanceMs,
      delayMs,
      stratum,
      refid: refidText(refid, stratum),
    };
  }

  #sampleOf(packet: NtpPacket, sentMs: number, receivedMs: number): NtpSample | Rejection {
    if (packet.stratum === STRATUM_KISS) return this.#kissed(refidText(packet.refid, STRATUM_KISS));
    if (packet.leap === LEAP_UNSYNCHRONISED) return 'unsynchronised';
    if (packet.stratum >= STRATUM_UNSYNCHRONISED) return 'stratumUnsynchronised';
    if (packet.transmit === NO_STAMP) return 'zeroTransmit';
    if (packet.receive === NO_STAMP) return 'impossibleTimes';

    const precisionMs = 2 ** packet.precisionLog2S * 1_000 + OWN_PRECISION_MS;
    const serverReceivedMs = stampToMs(packet.receive);
    const serverSentMs = stampToMs(packet.transmit);
    const roundTripMs = receivedMs - sentMs;
    const delayMs = roundTripMs - (serverSentMs - serverReceivedMs);
    const driftMs = (roundTripMs * this.#options.frequencyTolerancePpm) / 1e6;
    // The server's processing time cannot exceed our round trip.
    if (serverSentMs < serverReceivedMs || delayMs < -precisionMs - driftMs) return 'impossibleTimes';

    const sample = {
      atMonotonicMs: receivedMs,
      offsetMs: (serverReceivedMs - sentMs + (serverSentMs - receivedMs)) / 2,
      delayMs: Math.max(delayMs, precisionMs),
      dispersionMs: precisionMs + driftMs,
      serverDistanceMs: packet.rootDelayMs / 2 + packet.rootDispersionMs,
      stratum: packet.stratum,
      refid: packet.refid,
    };
    const isFar = this.#filter.rootDistanceMs(sample, receivedMs) > this.#options.rootDistanceMsMax;
    return isFar ? 'rootDistanceTooLarge' : sample;
  }

  /** Handles a kiss-o'-death packet (RFC 5905, section 7.4). */
  #kissed(code: string): Rejection {
    this.#kissCode = code;
    switch (code) {
      case 'RATE':
        this.#burstLeft = 0;
        this.#pollMs = Math.min(POLL_MS_MAX, this.#pollMs * 2);
        return 'kissRate';
      case 'DENY':
      case 'RSTR':
        this.#isEnded = true;
        return 'kissDeny';
      default:
        return 'kissOther';
    }
  }

  #reject(reason: Rejection): Reception {
    this.#rejected[reason] = (this.#rejected[reason] ?? 0) + 1;
    return { rejected: reason };
  }
}
