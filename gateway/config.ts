import { z } from 'zod';
import {
  accountSchema,
  derivedPassword,
  loginPassword,
  previousSiteKeysSchema,
  withVersion,
} from '../core/auth/index.ts';
import { encryptionKeyFileSchema } from '../core/base/encryption/index.ts';
import { LatticeError } from '../core/base/errors/index.ts';
import { mainStoreSchema, outputOf } from '../core/clients/store-client/index.ts';
import { inputsSchema } from '../core/inputs/index.ts';
import { tlsSchema } from '../core/net/tls/index.ts';
import { brokerUrlSchema, DISCOVERY_FORMS, isMeshName, isTimeZone } from '../core/protocol/index.ts';
import { adminConfigSchema } from './admin/index.ts';
import { anomaliesConfigSchema } from './analytics/anomalies/index.ts';
import { clockConfigSchema } from './clock-sync/index.ts';
import { type ConsensusConfig, consensusSchema } from './cluster/bootstrap/index.ts';
import { membershipConfigSchema } from './cluster/membership/index.ts';
import { artifactsConfigSchema } from './devices/artifacts/index.ts';
import { stateConfigSchema } from './devices/live-state/index.ts';
import { retentionConfigSchema } from './jobs/rollups/index.ts';
import { jobsConfigSchema } from './jobs/scheduler/index.ts';
import { storeTargetSchema } from './outputs/index.ts';
import { bufferConfigSchema } from './pipeline/buffer/index.ts';

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const port = z.int().min(0).max(65_535);

export const gatewayConfigSchema = z.strictObject({
  id: meshName.describe('Gateway id, unique in the site.'),
  site: meshName.describe('Site name, as used in topics.'),
  dataDir: z.string().min(1).describe("Directory for this gateway's buffer and state."),
  encryptionKeyFile: encryptionKeyFileSchema,
  http: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: port.describe('TCP port; 0 picks a free one.'),
    })
    .describe('HTTP API listener.'),
  members: z.array(meshName).min(1).max(64).describe('Ids of all gateways that share the shards, including this one.'),
  broker: z
    .strictObject({
      url: brokerUrlSchema.optional().describe('Preferred broker. Default: the first of `urls`.'),
      urls: z.array(brokerUrlSchema).max(64).default([]).describe('Failover brokers.'),
      removed: z
        .array(meshName)
        .optional()
        .describe('Ids of brokers that are gone for good; their journals count as lost.'),
      drained: z
        .array(meshName)
        .optional()
        .describe('Those of `removed` whose readings were all stored first; they leave no gap.'),
    })
    .refine(({ url, urls }) => url !== undefined || urls.length > 0, 'url or urls must name a broker')
    .describe('Brokers to consume from; more are discovered through them.'),
  siteKey: z.string().min(16).describe('Site secret from which machine passwords are derived.'),
  previousSiteKeys: previousSiteKeysSchema,
  accounts: z.array(accountSchema).default([]).describe('User accounts that may log in.'),
  timeZone: z
    .string()
    .refine(isTimeZone, 'must be an IANA time zone, such as Europe/Berlin')
    .optional()
    .describe("A new site's time zone. Afterwards, only `lattice site set --time-zone` changes it."),
  defaultTimeZone: z
    .string()
    .refine(isTimeZone, 'must be an IANA time zone, such as Europe/Berlin')
    .optional()
    .describe(
      "A new site's time zone if `timeZone` is absent. `lattice serve` uses the first node's. Default: the machine's.",
    ),
  machines: z
    .record(z.string(), z.string())
    .optional()
    .describe(
      'The machine of each broker, gateway and store, so that its failure is one alert. `lattice serve` sets it.',
    ),
  trustedAccounts: z
    .array(z.string())
    .default([])
    .describe('Accounts whose decoded devices get no account prefix, and that can therefore write as any device.'),
  admin: adminConfigSchema.optional().describe('Remote administration with `lattice login`. Default: disabled.'),
  store: mainStoreSchema.describe('Primary time-series store, for writes and for the queries of jobs.'),
  copies: z.array(storeTargetSchema).max(8).default([]).describe('Extra outputs that receive every reading.'),
  uplink: z
    .strictObject({
      intervalMs: z
        .int()
        .min(100)
        .max(60_000)
        .default(60_000)
        .describe('Time between batches, and the longest retry delay.'),
      backlogBytesPerS: z.int().min(500).default(262_144).describe('Rate limit for catching up, before compression.'),
    })
    .prefault({})
    .describe('Sending to a hub, after `lattice hub connect`.'),
  tls: tlsSchema,
  inputs: inputsSchema,
  buffer: bufferConfigSchema.prefault({}).describe('Disk buffer for readings that are not stored yet.'),
  replication: z
    .strictObject({
      consistency: z.enum(['one', 'majority', 'all']).default('majority').describe('Write quorum among the stores.'),
      awaitOnline: z
        .boolean()
        .optional()
        .describe(
          'Keep readings queued at the brokers until every online store of the group has them. Default: false.',
        ),
      batchBytesMax: z
        .int()
        .min(1024)
        .default(512 * 1024)
        .describe('Buffered bytes per write request; at most 128 KiB for a backlog.'),
      lingerMs: z.int().min(0).max(10_000).default(50).describe('Batching delay before a write.'),
      backoffMsMin: z.int().min(1).default(250).describe('Initial retry backoff.'),
      backoffMsMax: z.int().min(1).default(10_000).describe('Longest retry backoff.'),
      liveLateMsMax: z.int().min(100).default(2_000).describe('Backfill slows at half this live-data lag.'),
      backfillRateMin: z.int().min(1).default(2_000).describe('Initial and lowest backfill, in records/s.'),
      backfillRateMax: z.int().min(1).default(200_000).describe('Highest backfill rate, in records/s.'),
      backfillLatencyMsMax: z.int().min(1).default(500).describe('Write latency that slows backfill.'),
      replayRecordsMax: z
        .int()
        .min(1)
        .default(1_000_000)
        .describe('Records that VictoriaMetrics may have unflushed before writes to it pause.'),
    })
    .prefault({})
    .describe('Writes from the buffer to the stores.'),
  agreement: consensusSchema
    .optional()
    .describe('Consensus for leader election, locks and KV; required with several `members`. Default: a group of one.'),
  time: clockConfigSchema.prefault({}).describe('Berkeley clock synchronization.'),
  membership: membershipConfigSchema.prefault({}).describe('SWIM failure detection.'),
  state: stateConfigSchema.prefault({}).describe('CRDT fleet state replicated between gateways.'),
  jobs: jobsConfigSchema.prefault({}).describe("Schedules of the leader's jobs: cron in UTC, or `off`."),
  discovery: z
    .enum(DISCOVERY_FORMS)
    .default('home-assistant')
    .describe(
      'MQTT discovery format. Home Assistant also reads `openhab`, without per-sensor availability. After a change, clear the old retained messages under `homeassistant/`.',
    ),
  anomalies: anomaliesConfigSchema.prefault({}).describe('Anomaly detection on readings.'),
  artifacts: artifactsConfigSchema.prefault({}).describe('Storage of OTA releases.'),
  retention: retentionConfigSchema
    .prefault({})
    .describe('Retention in the embedded store or InfluxDB 1.x; the same on all gateways.'),
  log: z
    .strictObject({
      level: z.enum(['debug', 'info', 'warn', 'error', 'silent']).default('info').describe('Lowest level logged.'),
    })
    .prefault({})
    .describe('Logging.'),
});

export type GatewayConfig = z.output<typeof gatewayConfigSchema>;

/** A gateway's broker URLs, the preferred one first. */
export function brokersOf({ url, urls }: GatewayConfig['broker']): string[] {
  return [...new Set(url === undefined ? urls : [url, ...urls])];
}

/** The configured consensus, or else a Raft group of this gateway alone. Throws CONFIG_INVALID if it shares the shards with others. */
export function consensusOf({ id, members, agreement }: GatewayConfig): ConsensusConfig {
  if (agreement !== undefined) return agreement;
  if (members.some((member) => member !== id))
    throw new LatticeError(
      'CONFIG_INVALID',
      `Several gateways (${members.join(', ')}) need \`agreement\`. Stop them all, give each an \`agreement\` section that lists them all, and start them together; they keep their data. See "Run gateways on several machines" in docs/hand-written.md.`,
    );
  const group = consensusSchema.parse({ driver: 'raft', listen: { port: 0 } });
  // No other gateway connects, so the member needs no real address.
  return Object.assign(group, { members: [{ name: id, address: '127.0.0.1:0', role: 'voter' }] });
}

export function otherSitesOf({ agreement }: GatewayConfig): readonly { site: string; linkKey: string }[] {
  return agreement?.driver === 'raft' ? agreement.sites : [];
}

/**
 * An embedded primary store without credentials gets the gateway's machine account. A machine password that an output names gets the
 * protocol version, without which a store refuses it.
 */
export function withStoreAccount(config: GatewayConfig): GatewayConfig {
  const { id, siteKey, store } = config;
  const versioned = <Target extends Pick<GatewayConfig['store'], 'username' | 'password'>>(target: Target): Target => {
    const { username = '', password = '' } = target;
    const isDerived = (role: 'store' | 'gateway'): boolean => password === derivedPassword(siteKey, role, username);
    return isDerived('store') || isDerived('gateway') ? { ...target, password: withVersion(password) } : target;
  };
  const needsAccount =
    outputOf(store).isEmbedded && (store.username ?? store.token ?? new URL(store.url).username) === '';
  return {
    ...config,
    store: needsAccount
      ? { ...store, username: id, password: loginPassword(siteKey, 'gateway', id) }
      : versioned(store),
    copies: config.copies.map(versioned),
  };
}
