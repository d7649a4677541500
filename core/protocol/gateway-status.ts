import { z } from 'zod';
import { agreementStatusSchema } from './agreement-status.ts';
import { alertsStatusSchema } from './alert-rules.ts';
import { clockStatusSchema } from './clock-status.ts';
import { deliveryStatusSchema } from './delivery.ts';
import { membershipStatusSchema } from './membership-status.ts';
import { SHARD_COUNT } from './shards.ts';
import { stateStatusSchema } from './state-status.ts';

const count = z.number();

/** An account: sent = stored + buffered + rejected + lost + dropped + missing. */
export const accountSchema = z.object({
  /** Readings that devices have numbered, as far as has been heard. */
  sent: count,
  /** In the store, whichever gateways wrote them. */
  stored: count,
  /** On the gateway's disk, and not yet in the store. */
  buffered: count,
  /** Refused by the store for good; each is in the dead letters. */
  rejected: count,
  /** Taken, and then neither found in the buffer nor written to the store: what damage to the disk has cost. */
  lost: count,
  /** Declared dropped by the devices. */
  dropped: count,
  /** Sequence numbers not seen: on their way, or lost. */
  missing: count,
  /** Of those taken, how many have no number: their senders do not count. */
  unnumbered: count,
  /** Came again and were left out. */
  duplicates: count,
  /** Messages that came, since the start of the process. */
  received: count,
  /** Payloads that were no readings, since the start of the process; each is in the dead letters. */
  refused: count,
});
export type ReadingAccount = z.infer<typeof accountSchema>;

/** The account of several gateways together. */
export function sumAccounts(accounts: readonly ReadingAccount[]): ReadingAccount {
  const keys = Object.keys(accountSchema.shape) as (keyof ReadingAccount)[];
  const sums = keys.map((key) => [key, accounts.reduce((sum, account) => sum + account[key], 0)]);
  return Object.fromEntries(sums) as ReadingAccount;
}

/** The account of the numbered readings of one shard, as its owner knows it. */
const shardAccountSchema = z.object({ shard: z.int().min(0).max(63), devices: count, account: accountSchema });
export type ShardAccount = z.infer<typeof shardAccountSchema>;

/** What a gateway has to do with shards that move; see `meshAccount`. */
export const shardsStatusSchema = z.object({
  /** Of the map that it goes by; 0 before it has heard of one. */
  epoch: z.int().nonnegative(),
  /** Those that it owns. */
  owned: z.array(shardAccountSchema),
  /** What it accounts for whichever shards it owns: readings without a number, duplicates, what was refused. */
  own: accountSchema,
  /** The shards that it stands by for, or is about to own. */
  standsBy: z.array(z.int()),
  next: z.array(z.int()),
  /** Shards that have nobody to stand by. */
  withoutStandBy: count,
  /** Always zero; kept for compatibility. */
  standByLog: z.object({ bytes: count, records: count, dropped: count }),
  /**
   * Since startup: shards taken over from failed owners, uncommitted messages in all shards taken over, and the time from the last
   * such map to the first fetch. `healed` is always zero.
   */
  takeovers: z.object({ shards: count, readings: count, lastMs: count, healed: count }),
  /** What other gateways told of their progress that was not understood. */
  watermarksRefused: count,
});
export type ShardsStatus = z.infer<typeof shardsStatusSchema>;

/** What `GET /status` of a gateway answers. */
export const gatewayStatusSchema = z.object({
  id: z.string(),
  site: z.string(),
  uptimeS: count,
  brokerUp: z.boolean(),
  storeUp: z.boolean(),
  store: z.string(),
  shards: z.array(z.int()),
  devices: count,
  /** Of the devices that it owns. */
  account: accountSchema,
  /** Accounting from the brokers on; see `meshDelivery`. */
  delivery: deliveryStatusSchema.optional(),
  /** Why this gateway is unhealthy, beyond `brokerUp` and `storeUp`. */
  problems: z.array(z.object({ code: z.string(), reason: z.string() })).optional(),
  /** What this gateway itself has written to the store, and the store has refused, whoever owns the devices now. */
  written: z.object({ stored: count, rejected: count }).optional(),
  /** Absent where shards never move, as without an agreement. */
  sharding: shardsStatusSchema.optional(),
  /**
   * lostPositions: records that damage to the disk has cost. `givenUp`: readings that went at a bound since it started. `refuses`: why
   * nothing is taken in now.
   */
  buffer: z.object({
    readings: count,
    bytes: count,
    lostPositions: count,
    givenUp: count.optional(),
    refuses: z.string().optional(),
  }),
  /**
   * Every store that it copies to, the first the one that it asks. `missed`: records that it will lack after a long absence. `rewrites`: what
   * was found out about points that come again.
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
        /** Why it is down. */
        fault: z.object({ code: z.string(), reason: z.string() }).optional(),
        /** Records that it has acknowledged but not flushed, their limit, and those resent after its restarts. */
        replay: z.object({ records: count, recordsMax: count.optional(), resent: count }).optional(),
        textsOmitted: count.optional(),
        warnings: z.array(z.string()).optional(),
      }),
    )
    .optional(),
  /**
   * What the leader found when it compared stores: `copied` points that `to` lacked, `atMs` up to where it is while it compares (from the newest
   * on). Since it leads.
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
  /** What stores refused and nobody has looked after yet. */
  deadLetters: count.optional(),
  /** Device stamp to stored, over the last one to two minutes. */
  latencyMs: z.object({ p50: count, p99: count }),
  /** How the gateways of the site agree; absent when this one takes no part. */
  agreement: agreementStatusSchema.optional(),
  /** Which gateways seem to be there; absent when it takes no part. */
  membership: membershipStatusSchema.optional(),
  /** How its clock goes; absent when it takes no part. */
  time: clockStatusSchema.optional(),
  /** The state that it shares with the others. */
  state: stateStatusSchema.optional(),
  /** Absent while the site has never had an alert rule. */
  alerts: alertsStatusSchema.optional(),
});
export type GatewayStatus = z.infer<typeof gatewayStatusSchema>;

/**
 * The account of a mesh. Where shards move, each is counted once, as the gateway with the newest map tells it: while a shard
 * changes hands two gateways may call it theirs, or none (`unowned`: then the account is not whole). Gateways whose shards never
 * move are summed as they are.
 */
export function meshAccount(statuses: readonly Pick<GatewayStatus, 'account' | 'sharding'>[]): {
  account: ReadingAccount;
  unowned: number;
} {
  const best = new Map<number, { epoch: number; account: ReadingAccount }>();
  const parts: ReadingAccount[] = [];
  for (const { account, sharding } of statuses) {
    parts.push(sharding?.own ?? account);
    for (const owned of sharding?.owned ?? []) {
      const { epoch } = sharding as ShardsStatus;
      if (epoch >= (best.get(owned.shard)?.epoch ?? 0)) best.set(owned.shard, { epoch, account: owned.account });
    }
  }
  const moves = statuses.some(({ sharding }) => sharding !== undefined);
  return {
    account: sumAccounts([...parts, ...[...best.values()].map(({ account }) => account)]),
    unowned: moves ? SHARD_COUNT - best.size : 0,
  };
}
