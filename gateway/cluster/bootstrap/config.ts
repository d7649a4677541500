import { z } from 'zod';
import { addressSchema } from '../../../core/net/host-port.ts';
import { keyPinSchema } from '../../../core/net/links/index.ts';
import { isMeshName } from '../../../core/protocol/index.ts';
import { STEADY_TICK_MS } from '../consensus/index.ts';
import { etcdDriverSchema, zooKeeperDriverSchema } from '../coordination/index.ts';

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');

const memberSchema = z.strictObject({
  name: meshName.describe('Gateway id.'),
  address: addressSchema.describe('RPC host:port.'),
  role: z.enum(['voter', 'learner']).default('voter').describe('A learner replicates but does not vote.'),
});

/** A remote site that also runs Raft and can take part in cross-site transactions. */
const otherSiteSchema = z.strictObject({
  site: meshName.describe('Name of the remote site.'),
  linkKey: z.string().min(16).describe('Secret shared by the two sites. Never use a site key.'),
  gateways: z
    .array(
      z.strictObject({ name: meshName.describe('Gateway id.'), address: addressSchema.describe('RPC host:port.') }),
    )
    .min(1)
    .max(64)
    .describe('Gateways of the remote site.'),
});

const listenSchema = z.strictObject({
  host: z.string().default('127.0.0.1').describe('Address to bind.'),
  port: z.int().min(0).max(65_535).describe('TCP port; 0 picks a free one.'),
});

const tlsSchema = z.strictObject({
  certFile: z.string().min(1).describe("PEM file of this gateway's certificate."),
  keyFile: z.string().min(1).describe('PEM file of the private key.'),
  caFile: z.string().min(1).describe('PEM file of the CA.'),
  keyPins: z
    .record(meshName, keyPinSchema)
    .describe("The SHA-256 of each gateway's public key in base64, by gateway id. Other keys are refused."),
});

const raftDriverSchema = z.strictObject({
  driver: z.literal('raft').describe('Built-in Raft among the gateways.'),
  listen: listenSchema.describe('RPC listener for other gateways.'),
  tls: tlsSchema
    .optional()
    .describe("Authenticate this site's gateways by certificate. Default: TLS with a key derived from `siteKey`."),
  members: z
    .array(memberSchema)
    .max(64)
    .default([])
    .describe(
      'Bootstrap members, the same on each gateway; membership on disk takes precedence. A joining gateway lists the existing members without itself.',
    ),
  addresses: z
    .enum(['agreed', 'configured'])
    .default('agreed')
    .describe('Take member addresses from the Raft log (`agreed`) or prefer those in `members` (`configured`).'),
  tickMs: z
    .int()
    .min(1)
    .max(1_000)
    .default(15)
    .describe('Raft tick. Heartbeats take 2 ticks; the election timeout is 10 to 19, longer for a slow leader.'),
  steadyTickMs: z
    .int()
    .min(1)
    .max(1_000)
    .default(STEADY_TICK_MS)
    .describe(
      'Raft tick while a leader is known, at least `tickMs`; the same on all gateways. Lower it to replace a hung leader sooner.',
    ),
  leaseReads: z
    .boolean()
    .default(false)
    .describe(
      'Allow leader lease reads. Clock drift over 10% makes them stale, and failover waits for the election timeout.',
    ),
  sites: z
    .array(otherSiteSchema)
    .max(16)
    .refine((sites) => new Set(sites.map(({ site }) => site)).size === sites.length, 'duplicate site')
    .default([])
    .describe('Remote sites allowed to connect; the same on all gateways.'),
  decision: z
    .enum(['two-phase', 'paxos'])
    .default('two-phase')
    .describe(
      'Cross-site commit: `two-phase` blocks while the coordinator site lacks a quorum; `paxos` needs a majority of sites and one more write.',
    ),
});

/** With an external engine, each gateway publishes its address there. */
const externalShape = {
  listen: listenSchema
    .extend({ port: listenSchema.shape.port.default(0).describe('TCP port; 0 picks a free one.') })
    .prefault({})
    .describe('RPC listener for other gateways; a wildcard address is advertised as the host name.'),
  advertise: z
    .string()
    .min(1)
    .optional()
    .describe('The host at which other gateways reach this one. Default: from `listen`.'),
  tls: raftDriverSchema.shape.tls,
};

export const consensusSchema = z.discriminatedUnion('driver', [
  raftDriverSchema,
  etcdDriverSchema.safeExtend(externalShape),
  zooKeeperDriverSchema.safeExtend(externalShape),
]);
export type ConsensusConfig = z.output<typeof consensusSchema>;
export type ExternalConsensusConfig = Exclude<ConsensusConfig, { driver: 'raft' }>;
export type RaftDriverConfig = z.output<typeof raftDriverSchema>;
