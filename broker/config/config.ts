import { z } from 'zod';
import { accountSchema, previousSiteKeysSchema } from '../../core/auth/index.ts';
import { encryptionKeyFileSchema } from '../../core/base/encryption/index.ts';
import { DEVICES_MAX } from '../../core/base/process/index.ts';
import { DAY_MS, HLC_AHEAD_MS_MAX } from '../../core/base/time/index.ts';
import { timeServerSchema } from '../../core/device/clock-sync/mesh-clock/index.ts';
import { inputsSchema } from '../../core/inputs/index.ts';
import { keyPinSchema } from '../../core/net/links/index.ts';
import { tlsSchema } from '../../core/net/tls/index.ts';
import { BROKER_URLS_MAX, brokerUrlSchema, isMeshName } from '../../core/protocol/index.ts';
import { type LinkAddress, type LinkPeer, linkAddressSchema, linkTlsSchema } from '../federation/index.ts';
import { aclRuleSchema } from './acl.ts';
import { bridgesSchema } from './bridge.ts';
import { ingestSchema } from './ingest.ts';

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const port = z.int().min(0).max(65_535);
const KIB = 1_024;
const MIB = 1_024 * KIB;
/** The largest packet that any broker may allow. All journals and links accept this size, or a peer's stream could stall. */
export const PACKET_BYTES_MAX = 2 * MIB;

const limitsSchema = z.strictObject({
  packetBytesMax: z
    .int()
    .min(256)
    .max(PACKET_BYTES_MAX)
    .default(PACKET_BYTES_MAX)
    .describe(
      'Largest MQTT packet, header included, capped at a quarter of `journal.bytesMax`; a larger message is dropped and reported.',
    ),
  connectPacketBytesMax: z
    .int()
    .min(256)
    .max(MIB)
    .default(64 * KIB)
    .describe('Largest CONNECT packet, which arrives before authentication.'),
  connectionsMax: z
    .int()
    .min(1)
    .default(20_000)
    .describe('Open TCP and WebSocket connections; more are closed. The open file limit caps it.'),
  strangersMax: z.int().min(1).default(1_024).describe('Unauthenticated connections; more are closed.'),
  connectTimeoutMs: z.int().min(10).default(10_000).describe('Time a new connection has to send CONNECT.'),
  drainTimeoutMs: z.int().min(10).default(60_000).describe('Timeout for a client that has stopped reading.'),
  keepaliveSMax: z
    .int()
    .min(1)
    .max(65_535)
    .optional()
    .describe('Longest keep-alive of MQTT 5 clients (Server Keep Alive). Default: no limit.'),
  topicAliasesMax: z.int().min(0).max(65_535).default(128).describe('MQTT 5 topic aliases per client and direction.'),
  tcpKeepaliveMs: z.int().min(1_000).default(60_000).describe('Idle time before TCP keepalive probes.'),
  sessionQueueMessagesMax: z
    .int()
    .min(1)
    .default(100_000)
    .describe(
      'Queued messages per session, at about 0.5 KiB of memory each plus their bytes. A full queue drops QoS 0 first, then the oldest message, even if acknowledged (SESSION_QUEUE_FULL).',
    ),
  sessionQueueBytesMax: z
    .int()
    .min(KIB)
    .default(64 * MIB)
    .describe('Queued topic and payload bytes per session, with the same drop policy.'),
  sessionExpiryMs: z
    .int()
    .min(1_000)
    .default(7 * DAY_MS)
    .describe(
      'Offline time after which a persistent session expires. MQTT 5 clients may ask for less; for others, a broker restart resets the timer.',
    ),
  sessionsMax: z.int().min(1).default(20_000).describe('Persistent sessions; one account may hold 90% of them.'),
  sessionsPerAccountMax: z
    .int()
    .min(1)
    .default(10_000)
    .describe('Persistent sessions per user; anonymous clients count as one user.'),
  sessionsPerMachineMax: z.int().min(1).default(16).describe('Persistent sessions per machine account.'),
  inflightMessagesMax: z
    .int()
    .min(1)
    .max(60_000)
    .default(1_000)
    .describe('Unacknowledged QoS 1 and 2 deliveries per client; the rest stay queued.'),
  inflightInboundMax: z
    .int()
    .min(1)
    .max(60_000)
    .default(60_000)
    .describe('QoS 2 messages from one client that await PUBREL; one more closes the connection.'),
  receiveMaximum: z
    .int()
    .min(1)
    .max(60_000)
    .default(16_384)
    .describe('A lower `inflightInboundMax` for MQTT 5 clients, which learn it from CONNACK.'),
  subscriptionsPerClientMax: z.int().min(1).default(50_000).describe('Topic filters per client.'),
  retainedMessagesMax: z
    .int()
    .min(1)
    .default(Math.max(100_000, 4 * DEVICES_MAX))
    .describe('Retained topics; more are only routed. Default: 100,000 to 1,000,000, by memory.'),
  retainedBytesMax: z
    .int()
    .min(1)
    .default(Math.max(256 * MIB, 4 * KIB * DEVICES_MAX))
    .describe(
      'Bytes of retained messages, each counted as at least 1 KiB; more are only routed. Default: 256 MiB to 1 GB, by memory.',
    ),
  tombstonesMax: z.int().min(0).default(10_000).describe('Tombstones kept for deleted retained messages.'),
  tombstoneAgeMsMax: z
    .int()
    .min(0)
    .default(DAY_MS)
    .describe('How long a tombstone stops peers from restoring a deleted retained message.'),
});

const filters = z.array(z.string().min(1).max(1_024)).max(1_000);

const linkPeerSchema = z
  .strictObject({
    id: meshName.describe('Id of the remote broker.'),
    url: linkAddressSchema.optional().describe('Link URL: lattice://, lattices:// (TLS), ws:// or wss://.'),
    host: z.string().min(1).optional().describe('Host for plain TCP, instead of `url`.'),
    port: port.min(1).optional().describe('Port for plain TCP, instead of `url`.'),
    keyPin: keyPinSchema
      .optional()
      .describe("SHA-256 of the peer's public key in base64, checked instead of its host name and the site key."),
    exports: filters.optional().describe('Topic filters that may leave over this link. Default: all.'),
    imports: filters.optional().describe('Topic filters that may enter over this link. Default: all.'),
  })
  .transform(({ id, url, host, port: portNumber, keyPin, exports, imports }, context): LinkPeer => {
    const address = url ?? (host === undefined || portNumber === undefined ? undefined : plain(host, portNumber));
    if (address === undefined) context.addIssue({ code: 'custom', message: 'needs url, or host and port' });
    if (keyPin !== undefined && !url?.isTls) context.addIssue({ code: 'custom', message: 'keyPin needs a TLS url' });
    return { id, address, ...(keyPin && { keyPin }), exports, imports };
  });

function plain(host: string, portNumber: number): LinkAddress {
  return { host, port: portNumber, isTls: false, isWebSocket: false, path: '/' };
}

const linksSchema = z.strictObject({
  listen: z
    .union([
      linkAddressSchema,
      z
        .strictObject({
          host: z.string().default('127.0.0.1').describe('Address to bind.'),
          port: port.describe('TCP port; 0 picks a free one.'),
        })
        .transform((at) => plain(at.host, at.port)),
    ])
    .optional()
    .describe('Listener for links: a link URL, or host and port.'),
  tls: linkTlsSchema.optional().describe('TLS files for lattices:// and wss:// links.'),
  peers: z.array(linkPeerSchema).default([]).describe('Brokers to link to; each must list this one too.'),
  uplinks: z.array(linkPeerSchema).default([]).describe('Brokers to dial as a leaf node, which relays nothing.'),
  acceptsLeaves: z.boolean().default(true).describe('Accept leaf nodes that have the site key.'),
  compresses: z.boolean().default(true).describe('Compress link traffic.'),
  interestWaitMsMax: z.int().min(0).default(500).describe('SUBACK wait for a subscription to propagate.'),
  backlogAgeMsMax: z
    .int()
    .min(1_000)
    .default(7 * DAY_MS)
    .describe('How long messages are kept for an offline broker.'),
});

export const brokerConfigSchema = z.strictObject({
  id: meshName.describe('Broker id, unique in the mesh.'),
  site: meshName.describe('Site name, as used in topics.'),
  dataDir: z.string().min(1).describe("Directory for this broker's journal and checkpoint."),
  encryptionKeyFile: encryptionKeyFileSchema,
  listen: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: port.describe('TCP port; 0 picks a free one.'),
      wsPort: port.optional().describe('Port for MQTT over WebSocket. Default: disabled.'),
      tlsPort: port.optional().describe('A further MQTT port that accepts only TLS, usually 8883. Default: disabled.'),
      advertise: z
        .array(brokerUrlSchema)
        .min(1)
        .max(BROKER_URLS_MAX)
        .optional()
        .describe("URLs announced to clients. Default: the listener's, unless it binds all interfaces."),
    })
    .describe('MQTT listener.'),
  siteKey: z.string().min(16).describe('Site secret from which machine passwords are derived.'),
  previousSiteKeys: previousSiteKeysSchema,
  accounts: z.array(accountSchema).default([]).describe('User accounts that may log in.'),
  allowAnonymous: z
    .boolean()
    .default(false)
    .describe(
      'Accept MQTT clients without a username. Unless `acl` has an allow rule, they may use every topic except control topics.',
    ),
  acl: z.array(aclRuleSchema).default([]).describe('Topic rules on top of roles and per-account grants.'),
  links: linksSchema.prefault({}).describe('Federation with other Lattice brokers.'),
  metrics: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: port.describe('TCP port; 0 picks a free one.'),
    })
    .optional()
    .describe('HTTP listener for Prometheus /metrics and /health. Default: disabled.'),
  bridges: bridgesSchema.describe('Bridges to other MQTT brokers. Run each on one broker only, or messages repeat.'),
  tls: tlsSchema,
  inputs: inputsSchema,
  ingest: ingestSchema.prefault({}).describe('Messages that the broker keeps for the gateways.'),
  ack: z
    .enum(['local', 'replicated'])
    .default('local')
    .describe(
      '`replicated`: acknowledge a message only once a peer has synced it too. Set it on every broker of the site; nodes use `lattice serve --ack`.',
    ),
  wear: z
    .enum(['normal', 'low'])
    .default('normal')
    .describe(
      '`low` spares flash storage: QoS 1 readings wait up to 0.5 s to share a sync before they are acknowledged, even if an automation or a subscriber is waiting for them.',
    ),
  hotPath: z.boolean().default(true).describe('Route plain PUBLISH packets on the fast path, bypassing Aedes.'),
  limits: limitsSchema.prefault({}).describe('Resource limits and timeouts.'),
  clock: z
    .strictObject({
      aheadMsMax: z
        .int()
        .min(1_000)
        .default(HLC_AHEAD_MS_MAX)
        .describe(
          "How far a peer's timestamps may be ahead, beyond the clock uncertainty. Later messages are delivered but not retained (HLC_STAMP_FUTURE).",
        ),
    })
    .prefault({})
    .describe('Hybrid logical clock.'),
  sessions: z
    .strictObject({
      claimTimeoutMs: z
        .int()
        .min(10)
        .max(10_000)
        .default(500)
        .describe('How long CONNECT waits for other brokers to release the client id.'),
      transferTimeoutMs: z
        .int()
        .min(10)
        .max(60_000)
        .default(5_000)
        .describe('How long delivery waits for a migrating session; the rest follows later.'),
      moveFiresWill: z.boolean().default(false).describe('Publish the will when a client changes broker.'),
    })
    .prefault({})
    .describe('Session migration between brokers.'),
  time: z
    .strictObject({
      servers: z.array(timeServerSchema).min(1).max(16).describe('Gateway UDP time services, as host:port.'),
    })
    .optional()
    .describe('Synchronization to mesh time. Default: use the system clock.'),
  journal: z
    .strictObject({
      bytesMax: z
        .int()
        .min(MIB)
        .default(1_024 * MIB)
        .describe(
          'Disk limit. While gateways fetch, publishers are slowed to stay within it. Otherwise the oldest segment is dropped, with any backlog for gateways and offline links.',
        ),
      segmentBytes: z
        .int()
        .min(64 * KIB)
        .default(16 * MIB)
        .describe('Size of a segment file, capped at an eighth of `bytesMax`.'),
    })
    .prefault({})
    .describe('Write-ahead journal.'),
});

export type BrokerConfig = z.output<typeof brokerConfigSchema>;
export type BrokerLimits = BrokerConfig['limits'];
