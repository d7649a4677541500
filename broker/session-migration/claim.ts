import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';

/** A broker's announcement that a client has connected to it with this id. */
export interface Claim {
  clientId: string;
  /** From the broker's hybrid clock (core/base/time/hlc.ts), so above every timestamp that it has accepted. */
  stampMs: number;
  username: string;
  /** CONNECT with clean=1: other brokers discard their sessions for the id. */
  isClean: boolean;
  /** Whether the client is admitted; false while responses are pending. */
  isLive: boolean;
}

export interface SentClaim extends Claim {
  /** The sender's hybrid clock at send time. */
  sentMs: number;
}

export interface Answer {
  clientId: string;
  /** Identifies the claim being answered, so that outdated responses can be detected. */
  stampMs: number;
  /** `held`: the responder's own claim is newer. `ahead`: the timestamp is too far ahead of the responder's clock to compare. */
  verdict: 'free' | 'held' | 'ahead';
  /** Whether the responder has a session for this client id and account. */
  hasSession: boolean;
  /** The responder's hybrid clock, so that the requester's next claim is newer. */
  seenStampMs: number;
}

export function isGreater(stampMs: number, broker: string, thanStampMs: number, thanBroker: string): boolean {
  return stampMs === thanStampMs ? broker > thanBroker : stampMs > thanStampMs;
}

const stamp = z.number().min(0);
const clientId = z.string().max(65_535);
const claims = z.array(
  z.object({
    clientId,
    stampMs: stamp,
    sentMs: stamp,
    username: z.string().max(65_535),
    isClean: z.boolean(),
    isLive: z.boolean(),
  }),
);
const answers = z.array(
  z.object({
    clientId,
    stampMs: stamp,
    verdict: z.enum(['free', 'held', 'ahead']),
    hasSession: z.boolean(),
    seenStampMs: stamp,
  }),
);

export function decodeClaims(body: Uint8Array): SentClaim[] | undefined {
  return tryParseJson(body, claims);
}

export function decodeAnswers(body: Uint8Array): Answer[] | undefined {
  return tryParseJson(body, answers);
}

/** Packs items into JSON arrays of at most `bytesMax`, with at least one item each. */
export function encodeLists(items: readonly unknown[], bytesMax: number): Buffer[] {
  const bodies: Buffer[] = [];
  let texts: string[] = [];
  let bytes = 2;
  const finish = (): void => {
    if (texts.length > 0) bodies.push(Buffer.from(`[${texts.join(',')}]`));
    texts = [];
    bytes = 2;
  };
  for (const item of items) {
    const text = JSON.stringify(item);
    const itemBytes = Buffer.byteLength(text) + 1;
    if (bytes + itemBytes > bytesMax) finish();
    texts.push(text);
    bytes += itemBytes;
  }
  finish();
  return bodies;
}
