import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import { isMeshName } from '../topics.ts';
import { brokerUrlSchema } from './broker-url.ts';

/**
 * The site's broker list, as JSON readable by any account. Sent on subscribe and on change: at most once a second, or once in 15
 * s if only weights changed.
 */
export const BROKERS_TOPIC = '$SYS/lattice/brokers';

/** Brokers and URLs beyond these limits are omitted. */
export const BROKERS_LISTED_MAX = 64;
export const BROKER_URLS_MAX = 8;

const brokerEntrySchema = z.object({
  id: z.string().refine(isMeshName, 'not a valid mesh name'),
  /** Client URLs; empty if the broker advertises none. */
  urls: z.array(brokerUrlSchema).max(BROKER_URLS_MAX),
  /** Spare capacity for clients, 0 to 1. */
  weight: z.number().min(0).max(1),
  /** Whether the broker refuses new clients and wants its current ones to leave. */
  isDraining: z.boolean(),
  /** When the broker issued this entry, by its own wall clock. */
  atMs: z.int(),
  /** Marks the broker that serves this list, since a client may know it by another URL. */
  isSelf: z.boolean(),
});
export type BrokerEntry = z.infer<typeof brokerEntrySchema>;

export const brokerListSchema = z.array(brokerEntrySchema).max(BROKERS_LISTED_MAX);
export type BrokerList = z.infer<typeof brokerListSchema>;

/** Recently parsed lists, by payload. */
const known = new Map<string, BrokerList>();
/** The cache size. Several lists are kept, because each broker's differs in `isSelf`. */
const KNOWN_MAX = 8;

/** Undefined if invalid. Results are cached and shared, because a simulated fleet receives each list thousands of times. */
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
