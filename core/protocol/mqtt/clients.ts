import { z } from 'zod';
import { inquirySchema } from './trace.ts';

/** A list has at most this many clients; a search finds the others. */
const CLIENTS_LISTED_MAX = 100;

export const clientsQuerySchema = z.object({
  user: inquirySchema.shape.user,
  query: z.string().max(100).default('').describe('Part of a client id, account, broker or subscription.'),
});
export type ClientsQuery = z.infer<typeof clientsQuerySchema>;

export const listedClientSchema = z.object({
  id: z.string(),
  account: z.string().describe("Empty for a user's client, unless an operator with an account asks."),
  kind: z.enum(['user', 'device', 'internal']),
  broker: z.string(),
  subscriptions: z.int(),
  filters: z.array(z.string()).describe('The first few subscriptions, starting with those that match the search.'),
  queued: z.int().describe('Messages that wait to be sent.'),
  inflight: z.int().describe('Messages sent, but not acknowledged.'),
  dropped: z.int().describe("Messages dropped at the queue's limit."),
});
export type ListedClient = z.infer<typeof listedClientSchema>;

export interface ClientList {
  clients: ListedClient[];
  total: number;
}

const RANKS = { user: 0, device: 1, internal: 2 };

/** The clients to list: the longest queues first, then users' programs, which a fleet would otherwise hide. */
export function firstClients<Client extends Pick<ListedClient, 'id' | 'kind' | 'queued'>>(all: Client[]): Client[] {
  return all
    .toSorted((a, b) => b.queued - a.queued || RANKS[a.kind] - RANKS[b.kind] || (a.id < b.id ? -1 : 1))
    .slice(0, CLIENTS_LISTED_MAX);
}
