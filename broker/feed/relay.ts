import { z } from 'zod';
import type { Identity } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import {
  decodeFeedRequest,
  decodeFeedResponse,
  encodeFeedResponse,
  FEED_WAIT_MS_MAX,
  type FeedRequest,
  type FeedResult,
  feedRequestSchema,
  streamedDevices,
} from '../../core/protocol/index.ts';
import { DATAGRAM_BYTES_MAX, type LinkFederation, TopicGate } from '../federation/index.ts';
import { type FeedOrigin, type OriginRequest, REQUESTS_MAX } from './origin.ts';
import { ResponseAssembler, splitResponse, tokenOf } from './response-parts.ts';

export interface FeedRelayOptions {
  site: string;
  origin: FeedOrigin;
  federation: LinkFederation;
  clock: Clock;
  /** The first request id. Random, so that a response meant for the previous process matches no request. */
  firstToken: number;
  compresses: boolean;
  /** Whether a client of any broker subscribes to the readings stream. */
  isStreamed: () => boolean;
  /** The filters of those subscriptions, on reachable brokers. Empty if readings are not synced early. */
  streamFilters: () => Iterable<string>;
}

const REQUEST = 'feed-request';
const RESPONSE = 'feed-response';
const LOCAL_BATCH_BYTES = 512 * 1_024;
/** Batches sent over a broker link are smaller, since other traffic on the link waits behind them. */
const LINK_BATCH_BYTES = 128 * 1_024;
const HOPS_MAX = 16;

const envelopeSchema = z.object({
  replyTo: z.string(),
  token: z.int(),
  site: z.string().max(64),
  isGateway: z.boolean(),
  hops: z.int().max(HOPS_MAX),
  /** The topic filter lists of the links that the request has crossed. A topic is returned only if it matches every list. */
  gates: z.array(z.array(z.string())),
  request: feedRequestSchema,
});
type Envelope = z.infer<typeof envelopeSchema>;

type Respond = (response: Buffer) => void;

interface Pending {
  request: OriginRequest;
  respond: Respond;
  assembler: ResponseAssembler;
  timer: Timer;
}

/** Allows gateways any feed request, and operators only `origins` and `state`. Otherwise throws TOPIC_FORBIDDEN. */
function authorize({ role, username }: Identity, type: FeedRequest['type']): void {
  if (role === 'gateway' || (role === 'operator' && (type === 'origins' || type === 'state'))) return;
  throw new LatticeError('TOPIC_FORBIDDEN', `"${username}" may not consume the feed.`);
}

/**
 * Routes clients' feed requests to the origin broker. A request collects each link's filters on the way, and the origin applies
 * them. Intermediate brokers store nothing.
 */
export class FeedRelay {
  readonly #options: FeedRelayOptions;
  readonly #pending = new Map<number, Pending>();
  #nextToken: number;

  constructor(options: FeedRelayOptions) {
    const { federation } = options;
    this.#options = options;
    this.#nextToken = options.firstToken;
    federation.onDatagram(REQUEST, (from, body) => void this.#onRequest(from, body));
    federation.onDatagram(RESPONSE, (from, body) => this.#onResponse(from, body));
    federation.onReachableChanged((_joined, left) => {
      for (const [token, { request }] of this.#pending) if (left.includes(request.origin)) this.#fail(token);
    });
  }

  /** Throws TOPIC_FORBIDDEN or PACKET_MALFORMED. */
  request(identity: Identity, payload: Buffer, respond: Respond): void {
    authorize(identity, 'state');
    const request = decodeFeedRequest(payload);
    authorize(identity, request.type);
    const answer = (result: FeedResult): void =>
      respond(encodeFeedResponse({ ...this.#marked(result), id: request.id }));
    const relayed = (bytes: Buffer): void => {
      if (this.#options.isStreamed()) answer(decodeFeedResponse(bytes));
      else respond(bytes);
    };
    if (request.type === 'origins') answer(this.#origins());
    else if (request.origin === this.#options.federation.brokerId) void this.#answer(identity, request).then(answer);
    else this.#relay(identity, request, relayed);
  }

  /** Like request(), for an in-process client. Local results skip encoding. */
  async call(identity: Identity, request: FeedRequest): Promise<FeedResult> {
    return this.#marked(await this.#call(identity, request));
  }

  /**
   * Tells the gateway whether to publish the readings stream. A SUBACK waits until every broker knows the filter, so any batch with
   * a later reading is marked.
   */
  #marked(result: FeedResult): FeedResult {
    const { isStreamed, streamFilters, site } = this.#options;
    return isStreamed() ? { ...result, isStreamed: true, streamed: streamedDevices(streamFilters(), site) } : result;
  }

  async #call(identity: Identity, request: FeedRequest): Promise<FeedResult> {
    authorize(identity, request.type);
    if (request.type === 'origins') return this.#origins();
    // Validate the cursors, because the journal must be able to decode them.
    if (request.type === 'commit') feedRequestSchema.parse(request);
    if (request.origin === this.#options.federation.brokerId) return this.#answer(identity, request, true);
    return decodeFeedResponse(await new Promise<Buffer>((resolve) => this.#relay(identity, request, resolve)));
  }

  stop(): void {
    for (const token of this.#pending.keys()) this.#fail(token);
  }

  #answer({ role }: Identity, request: OriginRequest, isInProcess = false): Promise<FeedResult> {
    const { site, origin } = this.#options;
    return origin.answer(request, { site, isGateway: role === 'gateway', bytesMax: LOCAL_BATCH_BYTES, isInProcess });
  }

  #relay({ role }: Identity, request: OriginRequest, respond: Respond): void {
    const { site, federation, clock } = this.#options;
    const isGateway = role === 'gateway';
    const token = this.#nextToken++;
    const timer = clock.setTimer(2 * FEED_WAIT_MS_MAX, () => this.#fail(token));
    this.#pending.set(token, { request, respond, timer, assembler: new ResponseAssembler() });
    const envelope = { replyTo: federation.brokerId, token, site, isGateway, hops: 0, gates: [], request };
    if (this.#pending.size > REQUESTS_MAX || !this.#forward(request.origin, envelope)) this.#fail(token);
  }

  #origins(): FeedResult {
    const { federation } = this.#options;
    const reachable = [federation.brokerId, ...federation.reachable()];
    const known = new Set([...reachable, ...federation.streams().map(({ to }) => to)]);
    return { type: 'origins', origins: [...known].map((id) => ({ id, isReachable: reachable.includes(id) })) };
  }

  #forward(to: string, envelope: Envelope): boolean {
    const { federation } = this.#options;
    const hop = federation.hopTo?.(to);
    if (hop === undefined) return false;
    const next = { ...envelope, hops: envelope.hops + 1, gates: [...envelope.gates, ...hop.inboundFilters] };
    const body = Buffer.from(JSON.stringify(next));
    return body.length <= DATAGRAM_BYTES_MAX && federation.send(hop.peer, REQUEST, body);
  }

  async #onRequest(from: string, body: Buffer): Promise<void> {
    const { origin, federation, compresses } = this.#options;
    const envelope = tryParseJson(body, envelopeSchema);
    if (envelope === undefined || envelope.request.type === 'origins') return;
    const { request, site, isGateway, replyTo, token } = envelope;
    // Add this broker's own export filters instead of trusting the request to carry them.
    for (const node of new Set([from, replyTo])) {
      const hop = federation.hopTo?.(node);
      if (hop === undefined) return;
      if (hop.exports !== undefined) envelope.gates.push([...hop.exports]);
    }
    if (request.origin !== federation.brokerId) {
      this.#forward(request.origin, envelope);
      return;
    }
    const gates = envelope.gates.map((filters) => new TopicGate(filters));
    const allows = (topic: string): boolean => gates.every((gate) => gate.allows(topic));
    const result = await origin.answer(request, { site, isGateway, bytesMax: LINK_BATCH_BYTES, allows });
    const response = encodeFeedResponse({ ...result, id: request.id });
    for (const part of splitResponse(token, response, compresses)) federation.send(replyTo, RESPONSE, part);
  }

  #onResponse(from: string, part: Buffer): void {
    const token = tokenOf(part);
    const pending = this.#pending.get(token);
    if (pending?.request.origin !== from) return;
    const response = pending.assembler.add(part);
    if (response !== undefined) this.#finish(token, response);
  }

  #fail(token: number): void {
    const { id, origin } = (this.#pending.get(token) as Pending).request;
    this.#finish(
      token,
      encodeFeedResponse({ id, type: 'error', reason: 'unreachable', detail: `${origin} is unreachable.` }),
    );
  }

  #finish(token: number, response: Buffer): void {
    const { timer, respond } = this.#pending.get(token) as Pending;
    this.#pending.delete(token);
    timer.cancel();
    respond(response);
  }
}
