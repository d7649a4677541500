import { z } from 'zod';
import { openTokenSchema } from '../core/operations/tokens.ts';
import {
  builtInUsersSchema,
  meshKeysSchema,
  savedEnginesSchema,
  secretsSchema,
  storeChoiceSchema,
} from '../core/site/local-mesh/index.ts';
import { floatingSchema } from './floating-setting.ts';
import { nodeSchema } from './roster.ts';

export const caSchema = z.object({ ca: z.string(), clientAddress: z.string() });

export const joinRequestSchema = z.object({
  secret: z.string(),
  publicKey: z.string(),
  node: nodeSchema.pick({ hostname: true, host: true, portBase: true, roles: true }).strip(),
  /** The joining node's --store, --etcd and --zookeeper, which must match the site's. */
  store: z.string().optional(),
  etcd: z.array(z.string()).optional(),
  zookeeper: z.array(z.string()).optional(),
  /** The joining node's --site, which must match too. */
  site: z.string().optional(),
  /** An offline node to remove first. */
  replace: z.string().optional(),
});
export type JoinRequest = z.infer<typeof joinRequestSchema>;

export const offlineRequestSchema = joinRequestSchema.pick({ secret: true });
/** `risks` says what the site may lose if that node is removed. */
export const offlineNodesSchema = z.array(
  z.object({ name: z.string(), hostname: z.string(), address: z.string(), risks: z.array(z.string()) }),
);
export type OfflineNode = z.infer<typeof offlineNodesSchema>[number];

export const joinResponseSchema = z.object({
  siteId: z.string(),
  own: z.int(),
  nodes: z.array(nodeSchema),
  cert: z.string(),
  caKey: z.string(),
  secrets: secretsSchema,
  settings: z.record(z.string(), z.unknown()),
  engines: savedEnginesSchema.optional(),
  floating: floatingSchema.optional(),
});
export type JoinResponse = z.infer<typeof joinResponseSchema>;

/** Both the request and the response of a roster exchange. */
export const syncSchema = z.object({
  siteId: z.string(),
  nodes: z.array(nodeSchema),
  version: z.string(),
  settingsHash: z.string(),
  /** Sets of stores (see storeSetOf): the one that the node runs with, and the one for which it has copied older readings. */
  runsWith: z.string().optional(),
  seededFor: z.string().optional(),
  /** True until the node has reconfigured its services for the roster in `nodes`. */
  isReconfiguring: z.boolean(),
  /** Identifies the site keys that the node currently runs with; see keyStateOf. */
  keyState: z.string().optional(),
  /** The site's secret keys and built-in users. Sent only to nodes that are in the roster and not removed. */
  keys: meshKeysSchema.extend(builtInUsersSchema.shape).optional(),
  /** The latest `--store` choice. It may contain credentials, so it too is sent only to active nodes. */
  store: storeChoiceSchema.optional(),
  floating: floatingSchema.optional(),
  isFloatingOffSubnet: z.boolean().optional(),
  servedHosts: z.array(z.string()).optional(),
  /** The nodes that call this one, but that it cannot reach. */
  cannotReach: z.array(z.string()).optional(),
  holdsFloating: z.boolean().optional(),
  /** The holder's TCP connections, one to a line. It responds with them if the request has another `connectionsHash`. */
  connections: z.string().optional(),
  connectionsHash: z.string().optional(),
});
export type Sync = z.infer<typeof syncSchema>;

export const tokenRequestSchema = z.object({
  ttlMs: z
    .int()
    .min(1)
    .max(30 * 86_400_000),
});

/** A peer asks for a node's open tokens, and may have it revoke one first. */
export const openTokensRequestSchema = z.object({ revoke: z.string().optional() });
export const openTokensSchema = z.array(openTokenSchema);

export const removeRequestSchema = z.object({ names: z.array(z.string()).min(1), force: z.boolean() });
