import { z } from 'zod';
import { BROKER_URLS_MAX } from '../mqtt/broker-list.ts';
import { brokerUrlSchema } from '../mqtt/broker-url.ts';
import { isMeshName } from '../topics.ts';
import { clockStatusSchema } from './clock-status.ts';
import { findingSchema } from './finding.ts';

/**
 * Brokers and gateways publish their health to `mesh/v1/{site}/{node}/health` every 5 s. Gateways store it as the measurements
 * `broker_health` and `gateway_health` (tags site, node) for the mesh's dashboards. Link fields are summed as `link_up`,
 * `link_backlog` and so on.
 */
const count = z.number().min(0);

/** Counts the requests refused since startup at resource limits that all accounts share, by limit and account. */
export const refusalsSchema = z.array(z.object({ limit: z.string(), account: z.string(), count })).optional();
const meshName = z.string().refine(isMeshName, 'not a valid mesh name');

/** How far another broker lags behind this one. */
const behindFields = {
  /** Journal records that the peer may need and has not acknowledged. */
  backlogMessages: count,
  /** The backlog's approximate size, and the age of its oldest record, capped at this broker's uptime. */
  backlogBytes: count,
  backlogAgeMs: count,
  /** How many versions of this broker's subscriptions the peer has yet to apply. */
  interestLag: count,
};

export const linkStateSchema = z.object({
  peer: z.string(),
  state: z.enum(['up', 'connecting', 'down', 'refused']),
  /** From the last ping. */
  roundTripMs: z.number().nullable(),
  ...behindFields,
  /** Messages from this broker's clients, from the peer, and in transit through this broker. */
  sent: count,
  received: count,
  forwarded: count,
  duplicates: count,
  dropped: count,
  droppedBy: z.record(z.string(), count),
  resends: count,
  bytesSent: count,
  bytesReceived: count,
  /** The peer's remaining flow-control credit, and the bytes queued for it. */
  creditBytes: z.number(),
  queuedBytes: count,
  /** Retained messages repaired by anti-entropy with the peer. */
  retainedHealed: count,
});
export type LinkState = z.infer<typeof linkStateSchema>;

/** One broker's outgoing stream to another, which may be several hops away. */
export const streamStateSchema = z.object({
  to: z.string(),
  isReachable: z.boolean(),
  /** The route, ending with the destination; empty if there is none. */
  path: z.array(z.string()),
  ...behindFields,
  /** Dropped while there was no route. Losses on a link are counted by that link. */
  dropped: count,
  droppedBy: z.record(z.string(), count),
});
export type StreamState = z.infer<typeof streamStateSchema>;

/** A bridge to a third-party broker. */
export const bridgeStateSchema = z.object({
  id: z.string(),
  url: z.string(),
  /** `refused`: the remote broker rejects the connection. */
  state: z.enum(['connecting', 'up', 'down', 'refused']),
  /** Why the bridge is down, or what the remote broker denies while it is up. */
  reason: z.string().optional(),
  sent: count,
  received: count,
  /** Messages dropped since startup, by cause. */
  dropped: z.object({
    /** Looped, or echoed back by the remote broker. */
    loop: count,
    /** QoS 0, while the bridge was down. */
    down: count,
    queue: count,
    /** Rejected by the remote broker, or too large for it. */
    refused: count,
    /** No route matched, or an incoming topic or size is not allowed here. */
    invalid: count,
  }),
  /** Messages queued for the remote broker, including those in flight. */
  queued: count,
  queuedBytes: count,
});
export type BridgeState = z.infer<typeof bridgeStateSchema>;

/** The backlog for this site's gateways, and the clients throttled because of it. */
const intakeStateSchema = z.object({
  backlogMessages: count,
  backlogAgeMs: count,
  /** The busiest device, if one has over 1,000 messages in the backlog. */
  backlogDevice: z.string().optional(),
  /** Connection pauses since startup. */
  pausesTotal: count,
  throttledClients: count,
  /** The first ten throttled clients. `device` is from the client's last message. */
  throttled: z.array(z.object({ device: z.string(), clientId: z.string(), account: z.string(), forMs: count })),
});
export type IntakeState = z.infer<typeof intakeStateSchema>;

/** Gateways' buffers hold reports on disk, so a field that is added here must be optional. */
export const brokerHealthSchema = z.object({
  kind: z.literal('broker'),
  node: meshName,
  atMs: z.int(),
  uptimeS: count,
  rssBytes: count,
  connections: count,
  sessions: count,
  /** Abandoned sessions that made room for new ones since startup, and their queued messages. */
  sessionsEvictedTotal: count.optional(),
  evictedMessagesTotal: count.optional(),
  /**
   * Of the messages that could not be written to disk since startup, `unwatchedTotal` counts those that alert rules and automations missed,
   * and `undatedTotal` those whose exact receive time was lost. Each is omitted if 0.
   */
  unwatchedTotal: count.optional(),
  undatedTotal: count.optional(),
  /** Retained messages from bridges that were treated as old since startup. Omitted if 0. */
  replayedTotal: count.optional(),
  subscriptions: count,
  retained: count,
  /** Retained-message storage. `retainedRefusedTotal` counts rejections at a limit since startup. */
  retainedBytes: count.optional(),
  retainedBytesMax: count.optional(),
  retainedRefusedTotal: count.optional(),
  refusals: refusalsSchema,
  /** The four totals count messages since startup. */
  publishedTotal: count,
  deliveredTotal: count,
  refusedTotal: count,
  droppedTotal: count,
  /** Messages queued for offline or slow sessions. */
  queued: count,
  journalBytes: count,
  /** Error code, such as DISK_FULL, while the journal refuses writes. */
  journalFault: z.string().max(64).optional(),
  /** Only with `ack: replicated`. */
  replication: z
    .object({
      /** `single`: it acknowledges with one copy. `starting` and `stopped`: it acknowledges nothing. */
      state: z.enum(['starting', 'replicated', 'single', 'stopped']),
      canAcknowledge: z.boolean(),
      /** Why there is no second copy. */
      reason: z.string().optional(),
      /** The brokers that have a copy of this one's journal. */
      holders: z.array(z.string()),
      /** The size of the copies that this broker holds. */
      heldBytes: count,
    })
    .optional(),
  /** Other faults that need an operator, such as a loss from a damaged file. Those in a buffered report may have no subject. */
  problems: z.array(findingSchema.extend({ subject: findingSchema.shape.subject.default({}) })).optional(),
  /** Absent until a gateway has used this broker's feed. */
  intake: intakeStateSchema.optional(),
  /** p99 of the last minute, ms from arrival to sync. */
  commitP99Ms: count,
  /** Client URLs. */
  urls: z.array(brokerUrlSchema).max(BROKER_URLS_MAX),
  /** Spare capacity for clients, 0 to 1; see broker/load-balancing. */
  weight: z.number().min(0).max(1),
  isDraining: z.boolean(),
  links: z.array(linkStateSchema),
  streams: z.array(streamStateSchema),
  bridges: z.array(bridgeStateSchema),
});
export type BrokerHealth = z.infer<typeof brokerHealthSchema>;

/**
 * A gateway's clock. For graphing, the kind is stored as 0 (none), 1 (relative) or 2 (absolute),
 * and booleans as 0 or 1.
 */
const clockFields = {
  timeKind: clockStatusSchema.shape.kind.optional(),
  timeIsMaster: z.boolean().optional(),
  timeIsAlarmed: z.boolean().optional(),
  /** The clock's error bound; also absent while it is unknown. */
  timeUncertaintyMs: count.optional(),
  /** The uncertainty above which the clock raises an alarm. */
  timeUncertaintyMsMax: count.optional(),
  timeBehindMs: z.number().optional(),
  timeFrequencyPpm: z.number().optional(),
  /** Since startup: rejected messages and probes, steps, and rounds without a majority. */
  timeRefusedTotal: count.optional(),
  timeStepsTotal: count.optional(),
  timeDisagreementsTotal: count.optional(),
};

export const gatewayHealthSchema = z.object({
  kind: z.literal('gateway'),
  node: meshName,
  atMs: z.int(),
  uptimeS: count,
  rssBytes: count,
  brokerUp: z.boolean(),
  /** Whether the last write to the store succeeded. */
  storeUp: z.boolean(),
  devices: count,
  shards: count,
  receivedTotal: count,
  storedTotal: count,
  duplicatesTotal: count,
  rejectedTotal: count,
  droppedTotal: count,
  missingTotal: count,
  bufferReadings: count,
  bufferBytes: count,
  /** From device timestamp to stored, over the last minute. */
  storedP50Ms: count,
  storedP99Ms: count,
  ...clockFields,
});
export type GatewayHealth = z.infer<typeof gatewayHealthSchema>;

export const healthSchema = z.discriminatedUnion('kind', [brokerHealthSchema, gatewayHealthSchema]);
export type Health = z.infer<typeof healthSchema>;

export const HEALTH_INTERVAL_MS = 5_000;
