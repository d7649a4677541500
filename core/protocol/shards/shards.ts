import { Cache } from '../../base/structures/index.ts';
import { deviceName } from '../devices/device-names.ts';
import { fnv1a } from '../fnv1a.ts';
import { rendezvousOrder, type Weights } from './rendezvous.ts';

/**
 * Devices are hashed onto 64 virtual shards, and shards onto gateways by rendezvous hashing, so only a departing gateway's shards
 * move. Brokers serve each shard under `$shard/{n}/{topic}`, so a gateway receives only its own devices.
 */
export const SHARD_COUNT = 64;

const SHARD_ROOT = '$shard/';
const SHARD_NUMBER = /^\d{1,2}$/;

/** Includes the site, since device ids are unique only within a site. */
export function shardOf(site: string, device: string): number {
  return deviceName(site, device).hash % SHARD_COUNT;
}

/** The shard of any topic below mesh/v1; undefined elsewhere. */
export function shardOfTopic(topic: string): number | undefined {
  if (!topic.startsWith('mesh/v1/')) return undefined;
  const siteEnd = topic.indexOf('/', 8);
  if (siteEnd < 0) return undefined;
  const deviceEnd = topic.indexOf('/', siteEnd + 1);
  return fnv1a(topic.slice(8, deviceEnd < 0 ? undefined : deviceEnd)) % SHARD_COUNT;
}

export function shardTopic(shard: number, topic: string): string {
  return `$shard/${shard}/${topic}`;
}

export interface ShardTopic {
  shard: number;
  topic: string;
}

/** A cache of parsed topics, cleared when full. */
const PARSED_MAX = 10_000;
const parsed = new Cache<string, Readonly<ShardTopic>>(PARSED_MAX);

/** Parses `$shard/{n}/{topic}`. */
export function parseShardTopic(text: string): Readonly<ShardTopic> | undefined {
  if (!text.startsWith(SHARD_ROOT)) return undefined;
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const found = parseUncached(text);
  if (found === undefined) return undefined;
  parsed.set(text, found);
  return found;
}

function parseUncached(text: string): ShardTopic | undefined {
  const end = text.indexOf('/', SHARD_ROOT.length);
  const number = text.slice(SHARD_ROOT.length, end);
  if (end < 0 || end === text.length - 1 || !SHARD_NUMBER.test(number)) return undefined;
  const shard = Number(number);
  return shard < SHARD_COUNT ? { shard, topic: text.slice(end + 1) } : undefined;
}

/**
 * The members in order of preference for a shard: owner first, then standby. Each gets a share of the shards proportional to its
 * weight, and a weight change moves shards only to or from that member (Schindelhauer and Schomaker 2005: the score is -w / ln
 * h).
 */
export function shardPreference(shard: number, members: readonly string[], weights?: Weights): string[] {
  return rendezvousOrder(String(shard), members, weights);
}
