/* The responses of a node's own API, which commands use since it works without a gateway or a quorum. */
import { z } from 'zod';
import { nodeViewSchema } from './nodes.ts';

export const tokenResponseSchema = z.object({
  token: z.string(),
  expiresAt: z.string(),
  id: z.string(),
  /** Whether the node listens only on loopback, so that no other machine can use the token. */
  isLocal: z.boolean(),
});

export type NodeView = z.infer<typeof nodeViewSchema>;
export type Mismatch = NonNullable<NodeView['mismatch']>;

const nodes = z.array(nodeViewSchema);
export const nodeListSchema = z.object({
  nodes,
  floatingAddress: z.string().optional(),
  warnings: z.array(z.string()),
});
export const removeResponseSchema = z.object({ nodes, risks: z.array(z.string()) });
