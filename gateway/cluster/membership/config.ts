import { z } from 'zod';
import { isMeshName } from '../../../core/protocol/index.ts';
import { SWIM_DEFAULTS } from './core/index.ts';

/**
 * Probe periods before a suspect is declared dead: long enough that a gateway stalled by load keeps its shards. A crash is
 * detected sooner, by refused connections (`refusedTimeoutMs`).
 */
const SUSPICION_PERIODS = 8;

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const port = z.int().min(0).max(65_535);
const place = { host: z.string().min(1).describe('Gateway host.'), port: port.min(1).describe('UDP port.') };

/** Failure detection among a site's gateways. */
export const membershipConfigSchema = z
  .strictObject({
    listen: z
      .strictObject({
        host: z.string().min(1).optional().describe('Address to bind. Default: that of `agreement.listen`.'),
        port: port.default(0).describe('UDP port; 0 picks a free one. Set it behind a firewall.'),
      })
      .prefault({})
      .describe('UDP listener for gossip.'),
    peers: z
      .array(z.strictObject({ name: meshName.describe('Gateway id.'), ...place }))
      .max(64)
      .default([])
      .describe('Overrides of the gossip addresses that gateways advertise, as behind NAT.'),
    probePeriodMs: z
      .int()
      .min(50)
      .max(60_000)
      .default(SWIM_DEFAULTS.probePeriodMs)
      .describe('Interval between probes; the same on all gateways.'),
    pingTimeoutMs: z
      .int()
      .min(10)
      .max(30_000)
      .default(SWIM_DEFAULTS.pingTimeoutMs)
      .describe('Wait before indirect probes; set it well above the round-trip time.'),
    suspicionPeriods: z
      .number()
      .min(1)
      .max(100)
      .default(SUSPICION_PERIODS)
      .describe('Timeout of a confirmed suspicion, in probe periods; scaled by log10 of the cluster size above 10.'),
    refusedTimeoutMs: z
      .int()
      .min(0)
      .max(60_000)
      .default(SWIM_DEFAULTS.refusedTimeoutMs)
      .describe('Suspicion timeout for a gateway whose port refuses connections.'),
    takeoverAfterMs: z
      .int()
      .min(1_000)
      .optional()
      .describe(
        'Without a quorum, also ingest the shards of a gateway that is unreachable for this long. Default: never.',
      ),
    discovery: z
      .strictObject({
        mdns: z.boolean().default(false).describe('Use multicast DNS, as `_lattice-gw._tcp`.'),
        mdnsInterface: z.string().min(1).optional().describe('Address of the interface for multicast DNS.'),
        seeds: z.array(z.strictObject(place)).max(64).default([]).describe('Gossip addresses to contact.'),
      })
      .prefault({})
      .describe('Discovery of gateways outside the cluster; it adds no members.'),
  })
  .refine(({ probePeriodMs, pingTimeoutMs }) => pingTimeoutMs * 2 <= probePeriodMs, {
    message: 'must be at most half of probePeriodMs, to leave time for indirect probes',
    path: ['pingTimeoutMs'],
  });
export type MembershipConfig = z.output<typeof membershipConfigSchema>;
