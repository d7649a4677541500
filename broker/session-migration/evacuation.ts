import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { Cluster } from '../federation/index.ts';

const offerSchema = z.object({
  clientId: z.string().max(65_535),
  username: z.string().max(65_535),
  expiry: z.object({ intervalS: z.int().min(0), sinceMs: z.int().optional() }).optional(),
  offlineMs: z.number().min(0),
  /** The number of messages waiting in the session's queue. */
  waiting: z.number(),
  bytes: z.number(),
});
export type Offer = z.infer<typeof offerSchema>;
const answerSchema = z.object({ clientId: z.string(), refusal: z.string().optional() });

interface Attempt {
  /** The only broker that may pull the session. */
  to?: string | undefined;
  heardMs: number;
  failures: number;
  refusal?: string | undefined;
}

const OFFER = 'offer';
const ANSWER = 'offer-answer';
const AT_ONCE_MAX = 128;
const SILENCE_MS_MAX = 5_000;
const RETRY_MS = 1_000;

/**
 * Offers a draining broker's offline sessions to its peers, one peer at a time. A peer that accepts pulls the session, but does not claim
 * its client id, since that would disconnect the client if it has just reconnected elsewhere. Offers repeat until the session is gone, so
 * either side may restart.
 */
export class Evacuation {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #attempts = new Map<string, Attempt>();

  /** `onOffer` must be idempotent. It returns the reason for a refusal. */
  constructor(cluster: Cluster, clock: Clock, onOffer: (offer: Offer, from: string) => string | undefined) {
    this.#cluster = cluster;
    this.#clock = clock;
    cluster.onDatagram(OFFER, (from, body) => {
      const offer = tryParseJson(body, offerSchema);
      if (offer) this.#send(from, ANSWER, { clientId: offer.clientId, refusal: onOffer(offer, from) });
    });
    cluster.onDatagram(ANSWER, (from, body) => {
      const answer = tryParseJson(body, answerSchema);
      const attempt = answer && this.#attempts.get(answer.clientId);
      if (attempt?.to === from) this.#note(attempt, answer?.refusal);
    });
  }

  /** Call repeatedly, with every session that may move. */
  offer(offers: readonly Offer[], peers: readonly string[]): void {
    const nowMs = this.#clock.monotonicMs();
    const all = offers.map((offer) => {
      const attempt: Attempt = this.#attempts.get(offer.clientId) ?? { heardMs: nowMs - RETRY_MS, failures: 0 };
      return { offer, attempt };
    });
    this.#attempts = new Map(all.map(({ offer, attempt }) => [offer.clientId, attempt]));
    let free = AT_ONCE_MAX - all.filter(({ attempt }) => attempt.to).length;
    // Refused sessions come last, so that they do not starve the others.
    for (const { offer, attempt } of all.sort((a, b) => a.attempt.failures - b.attempt.failures)) {
      if (attempt.to && nowMs - attempt.heardMs > SILENCE_MS_MAX) this.#note(attempt, 'It does not respond.');
      if (!attempt.to && nowMs - attempt.heardMs >= RETRY_MS && free-- > 0) {
        // The hash spreads the sessions, and picks the same peer after a restart.
        attempt.to = peers[(crc32(offer.clientId) + attempt.failures) % peers.length];
        attempt.heardMs = nowMs;
      }
      if (attempt.to) this.#send(attempt.to, OFFER, offer);
    }
  }

  attemptOf(clientId: string): Readonly<Attempt> | undefined {
    return this.#attempts.get(clientId);
  }

  withdraw(clientId: string): void {
    this.#attempts.delete(clientId);
  }

  #note(attempt: Attempt, refusal: string | undefined): void {
    attempt.heardMs = this.#clock.monotonicMs();
    attempt.refusal = refusal && `${attempt.to}: ${refusal}`;
    if (refusal) [attempt.to, attempt.failures] = [undefined, attempt.failures + 1];
  }

  #send(to: string, kind: string, body: object): void {
    this.#cluster.send(to, kind, Buffer.from(JSON.stringify(body)));
  }
}
