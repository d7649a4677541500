import { z } from 'zod';
import { pollStateSchema } from '../device-meta.ts';

export const TRACE_LIMITS = {
  /** A trace that is not polled for this long ends. */
  leaseMs: 15_000,
  tracesMax: 16,
  tracesPerUserMax: 8,
  /** The most messages per trace. A gateway's limit is higher, since it collects from several brokers. */
  brokerMessagesMax: 100,
  gatewayMessagesMax: 200,
  textLengthMax: 300,
} as const;

/** Topics whose ACL one request to a broker may check. */
export const INSPECT_TOPICS_MAX = 256;

const text = z.string();

/** Repeats of one code on one topic are merged: the other fields describe the latest. */
export const rejectionSchema = z
  .object({
    atMs: z.number().describe('Mesh time of the latest occurrence, in Unix ms.'),
    firstMs: z.number(),
    count: z.int(),
    node: text.describe('The broker or gateway.'),
    stage: z.enum(['login', 'publish', 'decoder', 'buffer', 'store']),
    code: text.describe('An error code.'),
    reason: text,
    topic: text.optional(),
    account: text.optional().describe('The account that logged in or published; absent if it is unknown.'),
    address: text.optional().describe("The client's IP address."),
  })
  .meta({ id: 'Rejection' });
export type Rejection = z.infer<typeof rejectionSchema>;

export const deviceRejectionsSchema = z.object({
  rejections: z.array(rejectionSchema).describe('The latest first.'),
  unattributed: z
    .array(rejectionSchema)
    .describe('Connections that failed before they named an account, as in a TLS handshake. For operators only.'),
  unreachable: z.array(text).describe('Brokers and gateways that did not respond.'),
});
export type DeviceRejections = z.infer<typeof deviceRejectionsSchema>;

export const traceHopSchema = z.object({
  hop: z.enum(['broker', 'link', 'gateway', 'decoder', 'buffer', 'store']),
  node: text.describe('The broker, gateway or store.'),
  atMs: z.number().optional().describe('Mesh time in Unix ms; absent while the message waits.'),
  state: z.enum(['passed', 'waiting', 'stopped', 'ignored', 'unknown']),
  code: text.optional(),
  detail: text,
});
export type TraceHop = z.infer<typeof traceHopSchema>;

/** One node's record of a message or a rejected connection. */
export const sightingSchema = z.object({
  id: text,
  broker: text,
  receivedMs: z.number(),
  topic: text.optional(),
  account: text.optional(),
  shard: z.int().optional(),
  hops: z.array(traceHopSchema),
});
export type Sighting = z.infer<typeof sightingSchema>;

const tracedMessageSchema = sightingSchema.extend({
  outcome: z
    .enum(['stored', 'waiting', 'stopped', 'ignored', 'unknown'])
    .describe('`ignored`: valid, but without a reading. `unknown`: its gateway could not trace it.'),
});
export type TracedMessage = z.infer<typeof tracedMessageSchema>;

const loginSchema = z.object({
  broker: text,
  account: text,
  address: text,
  atMs: z.number(),
  isOpen: z.boolean(),
  isHttp: z.literal(true).optional().describe('The account has an upload URL, and needs no open connection.'),
});
const accountStateSchema = z.enum(['registered', 'removed', 'none']);

export const traceRequestSchema = z.strictObject({
  id: z
    .string()
    .regex(/^[\w-]{1,64}$/)
    .describe('Chosen by the client. The first request with an id starts the trace.'),
  end: z.boolean().optional().describe('Ends the trace now instead of letting it expire.'),
});

export const traceViewSchema = deviceRejectionsSchema.extend({
  nowMs: z.number(),
  messages: z.array(tracedMessageSchema).describe('All since the trace started, the oldest first.'),
  isFull: z.boolean().describe('Whether a node has reached its limit of messages for this trace.'),
  account: accountStateSchema.optional().describe('Absent if no broker responded.'),
  logins: z.array(loginSchema).describe('The latest login at each broker since that broker started.'),
  lastSeenMs: z.number().optional().describe('When the last reading was received.'),
  poll: pollStateSchema.optional().describe('How the device is polled, and its last error.'),
});
export type TraceView = z.infer<typeof traceViewSchema>;

const name = z.string().min(1).max(64);

/** A gateway's request to other gateways and brokers about a device, on behalf of a user. */
export const inquirySchema = z.object({
  site: name,
  device: name,
  user: z.object({ username: z.string().max(256), role: z.string().max(16) }),
  /** Starts, renews or ends a trace. */
  trace: traceRequestSchema.optional(),
});
export type Inquiry = z.infer<typeof inquirySchema>;

/** A broker's response to an inquiry. */
export const brokerFindingsSchema = z.object({
  /** The user may not read the device, and the rest is empty. */
  isForbidden: z.boolean(),
  /** The request's topics that the user may not read. */
  hiddenTopics: z.array(text),
  account: accountStateSchema,
  logins: z.array(loginSchema),
  rejections: z.array(rejectionSchema),
  unattributed: z.array(rejectionSchema),
  /** The traced messages; absent without a trace, or when the broker is at its trace limit. */
  sightings: z.array(sightingSchema).optional(),
  isFull: z.boolean(),
  /** Ids of the sightings that a link filter withholds from the requesting gateway. */
  filtered: z.array(text),
});
export type BrokerFindings = z.infer<typeof brokerFindingsSchema>;
