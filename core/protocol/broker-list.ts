import { z } from 'zod';
import { tryParseJson } from '../bytes/index.ts';
import { brokerUrlSchema } from './broker-url.ts';
import { isMeshName } from './topics.ts';

/**
 * The brokers of a site, as each of them tells its clients: JSON, delivered when a client subscribes and when something has
 * changed, at most once a second, and where it is weights alone once in 15 s. Any account may read it.
 */
export const BROKERS_TOPIC = '$SYS/lattice/brokers';

/** Brokers in a list, and addresses of one broker. What is more is left out. */
export const BROKERS_LISTED_MAX = 64;
export const BROKER_URLS_MAX = 8;

export const brokerEntrySchema = z.object({
  id: z.string().refine(isMeshName, 'not a valid mesh name'),
  /** Where clients reach it; none when only their own configuration can say. */
  urls: z.array(brokerUrlSchema).max(BROKER_URLS_MAX),
  /** Room for more clients, 0 to 1. */
  weight: z.number().min(0).max(1),
  /** Whether it takes no clients any more, and those that it has should go elsewhere. */
  isDraining: z.boolean(),
  /** When it said so, by its own wall clock. */
  atMs: z.int(),
  /** Whether it is the broker that serves this list: a client may know it under another address. */
  isSelf: z.boolean(),
});
export type BrokerEntry = z.infer<typeof brokerEntrySchema>;

export const brokerListSchema = z.array(brokerEntrySchema).max(BROKERS_LISTED_MAX);
export type BrokerList = z.infer<typeof brokerListSchema>;

/** Lists that were read last, by their text. */
const known = new Map<string, BrokerList>();
/** Each broker has one of its own, since it marks itself in it. */
const KNOWN_MAX = 8;

/**
 * The list in a payload; undefined when it is none. Who hears the same list gets the same object: a fleet in one process hears it ten thousand
 * times whenever it changes.
 */
export function parseBrokerList(payload: Uint8Array): BrokerList | undefined {
  const text = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength).toString('utf8');
  const before = known.get(text);
  if (before !== undefined) return before;
  const list = tryParseJson(text, brokerListSchema);
  if (list === undefined) return undefined;
  if (known.size >= KNOWN_MAX) known.delete(known.keys().next().value as string);
  known.set(text, list);
  return list;
}
