import type { Logger } from 'pino';
import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type UnreadList, unreadListSchema } from '../../../core/inputs/index.ts';
import {
  type BrokerFindings,
  type DeviceRejections,
  INSPECT_TOPICS_MAX,
  type Inquiry,
  inquirySchema,
  TRACE_LIMITS,
  type TraceView,
} from '../../../core/protocol/index.ts';
import type { Consensus } from '../../cluster/bootstrap/index.ts';
import { defineMethod, Rpc } from '../../cluster/transport/rpc/index.ts';
import type { FeedClient } from '../feed/index.ts';
import { type Findings, findingsSchema, mergeRejections, mergeTrace } from './findings.ts';
import type { PipelineWatch } from './pipeline-watch.ts';

export interface SiteInspectorOptions {
  config: { id: string; members: readonly string[] };
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  random: Random;
  log: Logger;
  watch: PipelineWatch;
  feed: Pick<FeedClient, 'request'>;
  /** The cluster's transport and member list. */
  agreement: Pick<Consensus, 'transport' | 'onMembers'>;
  owners: () => string[];
  lastSeenMs: (site: string, device: string) => number | undefined;
  pollOf?: (site: string, device: string) => TraceView['poll'];
  unread: (sampled: string | undefined) => UnreadList;
}

const BROKER_TIMEOUT_MS = 2_000;
const GATEWAY_TIMEOUT_MS = 2 * BROKER_TIMEOUT_MS + 500;
const ARM = defineMethod({ name: 'trace.arm', request: inquirySchema, reply: z.null() });
const UNREAD = defineMethod({ name: 'inputs.unread', request: z.string().nullable(), reply: unreadListSchema });
const INSPECT = defineMethod({ name: 'trace.inspect', request: inquirySchema, reply: findingsSchema });

/**
 * Queries the whole site about a device. Every gateway queries every broker: gateways connect directly, so together they see both
 * sides of a broken broker link.
 */
export class SiteInspector {
  readonly #options: SiteInspectorOptions;
  readonly #rpc: Rpc;
  readonly #stopListening: () => void;
  #members: readonly string[];

  constructor(options: SiteInspectorOptions) {
    const { agreement, config, watch } = options;
    this.#options = options;
    this.#members = config.members;
    this.#stopListening = agreement.onMembers((names) => {
      this.#members = names;
    });
    // Caches RPC responses only briefly: they are large and frequent, and repeating a call does no harm.
    const limits = { answerAgeMsMax: GATEWAY_TIMEOUT_MS };
    this.#rpc = new Rpc({ ...options, limits, transport: agreement.transport, channel: 'trace' });
    this.#rpc.handle(INSPECT, (inquiry) => this.#findings(inquiry));
    this.#rpc.handle(UNREAD, async (sampled) => options.unread(sampled ?? undefined));
    this.#rpc.handle(ARM, async (inquiry) => {
      watch.inspect(inquiry);
      return null;
    });
  }

  /** Throws TOPIC_FORBIDDEN, UNREACHABLE. */
  async rejections(inquiry: Inquiry): Promise<DeviceRejections> {
    return mergeRejections(await this.#gather(inquiry), this.#members);
  }

  /** Starts, renews or ends a trace. Throws TOPIC_FORBIDDEN, TRACE_LIMIT, UNREACHABLE. */
  async trace(inquiry: Inquiry): Promise<TraceView> {
    const { watch, clock, lastSeenMs, pollOf } = this.#options;
    if (!watch.has(inquiry) && !inquiry.trace?.end) await this.#arm(inquiry);
    const all = await this.#gather(inquiry);
    return {
      nowMs: Math.floor(clock.wallMs()),
      ...mergeTrace(all),
      lastSeenMs: lastSeenMs(inquiry.site, inquiry.device),
      poll: pollOf?.(inquiry.site, inquiry.device),
      ...mergeRejections(all, this.#members),
    };
  }

  async unread(sampled: string | undefined): Promise<UnreadList[]> {
    const limit = { deadlineMs: BROKER_TIMEOUT_MS };
    const others = await this.#askPeers((rpc, peer) => rpc.call(peer, UNREAD, sampled ?? null, limit));
    return [this.#options.unread(sampled), ...others];
  }

  /** The other gateways that this one cannot reach. */
  get offline(): string[] {
    const { config, agreement } = this.#options;
    return this.#members.filter((name) => name !== config.id && !agreement.transport.isUp(name));
  }

  stop(): void {
    this.#stopListening();
    this.#rpc.stop();
    this.#options.watch.stop();
  }

  /** Starts the trace on all gateways before the brokers, so that no gateway misses a message that a broker reports. */
  async #arm(inquiry: Inquiry): Promise<void> {
    // Authorizes the user before a trace slot is allocated.
    await this.#gather({ ...inquiry, trace: undefined });
    if (this.#options.watch.inspect(inquiry).sightings === undefined) {
      const { tracesMax, tracesPerUserMax } = TRACE_LIMITS;
      throw new LatticeError('TRACE_LIMIT', `The limit is ${tracesMax} traces, and ${tracesPerUserMax} for each user.`);
    }
    await this.#askPeers((rpc, peer) => rpc.call(peer, ARM, inquiry, { deadlineMs: BROKER_TIMEOUT_MS }));
  }

  async #gather(inquiry: Inquiry): Promise<Findings[]> {
    const [own, others] = await Promise.all([
      this.#findings(inquiry),
      this.#askPeers((rpc, peer) => rpc.call(peer, INSPECT, inquiry, { deadlineMs: GATEWAY_TIMEOUT_MS })),
    ]);
    const all = [own, ...others];
    const answers = all.flatMap(({ brokers }) => brokers.flatMap(([, findings]) => findings ?? []));
    if (answers.length === 0) throw new LatticeError('UNREACHABLE', 'No gateway is connected to a broker.');
    if (answers.some(({ isForbidden }) => isForbidden))
      throw new LatticeError(
        'TOPIC_FORBIDDEN',
        `"${inquiry.user.username}" may not read the device ${inquiry.device}.`,
      );
    return all;
  }

  async #askPeers<T>(ask: (rpc: Rpc, peer: string) => Promise<T>): Promise<T[]> {
    const { config, agreement } = this.#options;
    const peers = this.#members.filter((name) => name !== config.id && agreement.transport.isUp(name));
    const results = await Promise.allSettled(peers.map((peer) => ask(this.#rpc, peer)));
    return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  }

  /**
   * Collects this gateway's and the brokers' findings. Only brokers know the ACLs, so a finding of the gateway is returned only
   * if a broker lets the user see it.
   */
  async #findings(inquiry: Inquiry): Promise<Findings> {
    const { config, watch, feed, owners } = this.#options;
    const { rejections, sightings, ...state } = watch.inspect(inquiry);
    const named = [...rejections, ...(sightings ?? [])].flatMap(({ topic }) => topic ?? []);
    const topics = [...new Set(named)].slice(0, INSPECT_TOPICS_MAX);
    const listed = await feed.request({ type: 'origins' }, BROKER_TIMEOUT_MS);
    const origins = listed.type === 'origins' ? listed.origins : [];
    const brokers: Findings['brokers'] = [];
    const ask = async (origin: string): Promise<void> => {
      const result = await feed.request({ type: 'inspect', origin, inquiry, topics }, BROKER_TIMEOUT_MS);
      if (result.type !== 'otherSite') brokers.push([origin, result.type === 'findings' ? result.findings : null]);
    };
    await Promise.all(origins.map(({ id }) => ask(id)));
    const answers: BrokerFindings[] = brokers.flatMap(([, findings]) => findings ?? []);
    const isVisible = ({ topic }: { topic?: string | undefined }): boolean =>
      answers.length > 0 &&
      (topic === undefined || (topics.includes(topic) && !answers.some((each) => each.hiddenTopics.includes(topic))));
    return {
      gateway: config.id,
      via: origins[0]?.id,
      brokers,
      owners: owners(),
      ...state,
      rejections: rejections.filter(isVisible),
      sightings: sightings?.filter(isVisible),
    };
  }
}
