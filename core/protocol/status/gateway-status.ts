import { z } from 'zod';
import { alertsStatusSchema } from '../alerts/alert-rules.ts';
import { faultsSchema } from '../automations/automation-facts.ts';
import { SHARD_COUNT } from '../shards/shards.ts';
import { clockStatusSchema } from './clock-status.ts';
import { consensusStatusSchema } from './consensus-status.ts';
import { deliveryStatusSchema } from './delivery.ts';
import { findingSchema } from './finding.ts';
import { refusalsSchema } from './health.ts';
import { membershipStatusSchema } from './membership-status.ts';
import { stateStatusSchema } from './state-status.ts';

const count = z.number();

/** Delivery accounting: sent = stored + buffered + rejected + lost + dropped + missing. */
export const accountSchema = z.object({
  /** Readings sent, according to the sequence numbers seen. */
  sent: count,
  /** Written to the store by any gateway. */
  stored: count,
  /** In the gateway's buffer, not yet stored. */
  buffered: count,
  /** Permanently rejected by the store; kept as dead letters. */
  rejected: count,
  /** Accepted, then lost to disk damage. */
  lost: count,
  /** Reported as dropped by the devices. */
  dropped: count,
  /** Sequence numbers not seen: in flight, or lost. */
  missing: count,
  /** Accepted readings without a sequence number. */
  unnumbered: count,
  duplicates: count,
  /** Messages received since startup. */
  received: count,
  /** Invalid payloads since startup; kept as dead letters. */
  refused: count,
});
export type ReadingAccount = z.infer<typeof accountSchema>;

const ACCOUNT_KEYS = Object.keys(accountSchema.shape) as (keyof ReadingAccount)[];
const EMPTY_ACCOUNT = Object.fromEntries(ACCOUNT_KEYS.map((key) => [key, 0])) as ReadingAccount;

export function sumAccounts(accounts: readonly ReadingAccount[]): ReadingAccount {
  const sum = { ...EMPTY_ACCOUNT };
  for (const account of accounts) for (const key of ACCOUNT_KEYS) sum[key] += account[key];
  return sum;
}

/** The delivery counts of one shard's readings with sequence numbers, as kept by the gateway that owns it. */
const shardAccountSchema = z.object({ shard: z.int().min(0).max(63), devices: count, account: accountSchema });
export type ShardAccount = z.infer<typeof shardAccountSchema>;

/** A gateway's sharding state; see `meshAccount`. */
export const shardsStatusSchema = z.object({
  /** The shard map's epoch; 0 before the first map. */
  epoch: z.int().nonnegative(),
  owned: z.array(shardAccountSchema),
  /** Counts that belong to no shard: unnumbered readings, duplicates and invalid payloads. */
  own: accountSchema,
  /** The shards for which it is the standby, and those it is about to own. */
  standsBy: z.array(z.int()),
  next: z.array(z.int()),
  withoutStandBy: count,
  /**
   * Since startup: the shards taken over from failed owners, the uncommitted messages in shards taken over, and the time from the
   * last takeover's shard map to the first fetch.
   */
  takeovers: z.object({ shards: count, readings: count, lastMs: count }),
  /** Invalid progress reports from other gateways. */
  watermarksRefused: count,
});
export type ShardsStatus = z.infer<typeof shardsStatusSchema>;

/** The response to a gateway's `GET /status`. */
export const gatewayStatusSchema = z.object({
  id: z.string(),
  site: z.string(),
  uptimeS: count,
  brokerUp: z.boolean(),
  storeUp: z.boolean(),
  store: z.string(),
  shards: z.array(z.int()),
  devices: count,
  /**
   * How many devices this gateway has removed from the nearly full device registry since startup. It removes only devices that were heard
   * briefly and that no setting refers to, such as a passing car's tyre sensor.
   */
  devicesEvictedTotal: count.optional(),
  /** Delivery accounting for the devices that this gateway owns. */
  account: accountSchema,
  /** End-to-end accounting from the brokers; see `meshDelivery`. */
  delivery: deliveryStatusSchema.optional(),
  /** Why this gateway is unhealthy, beyond `brokerUp` and `storeUp`, and the faults of its devices; see `isDeviceProblem`. */
  problems: z
    .array(
      findingSchema.extend({
        automation: z.string().optional(),
        /** The facts behind the `reason` of an automation's problem. */
        automationFaults: faultsSchema.optional(),
        job: z.string().optional(),
        rule: z.string().optional(),
      }),
    )
    .optional(),
  refusals: refusalsSchema,
  /** The site has counted readings for a retention, so only `GET /v1/store/count` can account for the store's. */
  countsExpiry: z.literal(true).optional(),
  /** What the owner should do about backups. It is no problem. `GET /backups` explains the fields. */
  backups: z.object({ asksForCopy: z.boolean(), needsSheet: z.boolean(), lacksRoom: z.boolean() }).partial().optional(),
  /** The use of limits that a large fleet can reach. `advice` says what happens at the limit, and what to do. */
  limits: z.array(z.object({ name: z.string(), used: count, max: count, advice: z.string() })).optional(),
  /** This gateway's own store writes, regardless of which gateway owns the devices now. */
  written: z.object({ stored: count, rejected: count }).optional(),
  sharding: shardsStatusSchema,
  /**
   * `lostPositions`: records lost to disk damage. `givenUp`: readings dropped at a limit since startup. `refuses`: why the buffer
   * is rejecting writes.
   */
  buffer: z.object({
    readings: count,
    bytes: count,
    lostPositions: count,
    givenUp: count.optional(),
    refuses: z.string().optional(),
  }),
  /**
   * All output stores; the first serves queries. `missed`: records that a store lost through a long outage. `rewrites`: how it
   * handles duplicate points.
   */
  stores: z
    .array(
      z.object({
        name: z.string(),
        isUp: z.boolean(),
        behind: count,
        rejected: count,
        missed: count,
        rewrites: z.enum(['overwrites', 'keeps-both', 'unknown']).optional(),
        /** Why the store is down. */
        fault: z.object({ code: z.string(), reason: z.string() }).optional(),
        /** Records that the store has acknowledged but not flushed, the limit on them, and records resent after the store restarted. */
        replay: z.object({ records: count, recordsMax: count.optional(), resent: count }).optional(),
        textsOmitted: count.optional(),
        warnings: z.array(z.string()).optional(),
      }),
    )
    .optional(),
  /**
   * Anti-entropy results since this gateway became leader. `copied`: points that `to` lacked. `atMs`: how far back a running
   * comparison has reached.
   */
  repairs: z
    .array(
      z.object({
        from: z.string(),
        to: z.string(),
        state: z.enum(['waits', 'compares', 'done', 'failed']),
        compared: count,
        differed: count,
        copied: count,
        refused: count,
        atMs: z.number().optional(),
        reason: z.string().optional(),
      }),
    )
    .optional(),
  /** The number of unhandled dead letters from stores. */
  deadLetters: count.optional(),
  /** The devices that this gateway polls, and its polls since startup. Absent if it polls none. */
  polling: z.object({ devices: count, polls: count, failed: count, skipped: count }).optional(),
  /** Messages of the readings stream since startup. Absent until it has had a subscriber. */
  stream: z.object({ published: count, queued: count, dropped: count }).optional(),
  /** From device timestamp to stored, over the last one to two minutes. */
  latencyMs: z.object({ p50: count, p99: count }),
  agreement: consensusStatusSchema,
  membership: membershipStatusSchema,
  time: clockStatusSchema,
  /** The shared state (CRDTs). */
  state: stateStatusSchema,
  /** Absent while the site has never had an alert rule. */
  alerts: alertsStatusSchema.optional(),
  /** Set if the site is connected to a hub: the site's name there, and counts of the readings that this gateway forwards to the hub. */
  uplink: z.object({ name: z.string(), readings: z.record(z.string(), count) }).optional(),
  /** On a hub: its sites, in all and by health. */
  sites: z.object({ total: count, counts: z.record(z.string(), count) }).optional(),
});
export type GatewayStatus = z.infer<typeof gatewayStatusSchema>;

/**
 * Sums a mesh's accounting. Each shard is counted once, from the gateway with the newest map, because during a handover it may
 * have two owners or none. With `unowned` shards the total is incomplete.
 */
export function meshAccount(statuses: readonly Pick<GatewayStatus, 'sharding'>[]): {
  account: ReadingAccount;
  unowned: number;
} {
  const best = new Map<number, { epoch: number; account: ReadingAccount }>();
  const parts: ReadingAccount[] = [];
  for (const { sharding } of statuses) {
    parts.push(sharding.own);
    for (const owned of sharding.owned) {
      const { epoch } = sharding;
      if (epoch >= (best.get(owned.shard)?.epoch ?? 0)) best.set(owned.shard, { epoch, account: owned.account });
    }
  }
  return {
    account: sumAccounts([...parts, ...[...best.values()].map(({ account }) => account)]),
    unowned: statuses.length > 0 ? SHARD_COUNT - best.size : 0,
  };
}

/** Whether a problem lies with a device, a switch or another node, so that the gateway that reports it is still healthy. */
export function isDeviceProblem({ code }: { code: string }): boolean {
  return [
    'POLL_FAILED',
    'INPUT_FAILED',
    'AUTOMATION_FAULT',
    'AUTOMATION_UNCONFIRMED',
    'AUTOMATION_UNSAVED',
    'ROLLOUT_HALTED',
    'PROGRAM_MISSING',
    'VERSION_MISMATCH',
    'DEVICE_REFUSED',
    'ALERT_NO_DATA',
    'ALERT_UNDELIVERED',
    'DEVICE_CLOCK_WRONG',
    'CERTIFICATE_EXPIRING',
    'DENY_INCOMPLETE',
    'SITE_MOVED',
    'PACKET_TOO_LARGE',
    'AUTH_FAILED',
  ].includes(code);
}
