import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import type { Revocable } from './tokens.ts';

export const nodeViewSchema = z.object({
  name: z.string(),
  hostname: z.string(),
  address: z.string(),
  roles: z.array(z.string()),
  online: z.boolean(),
  version: z.string().optional(),
  /** Set if the node runs, but with another protocol version than the one that responds. It is not `online` then. */
  mismatch: z.enum(['older', 'later']).optional(),
  /** A hash of the site-wide settings, to detect nodes whose settings differ. */
  settingsHash: z.string().optional(),
  keyState: z.string().optional(),
  raft: z.enum(['leader', 'voter', 'learner']).optional(),
  history: z.enum(['complete', 'copying']).optional(),
  holdsFloatingAddress: z.boolean().optional(),
  /** The nodes that cannot reach this one although it runs. */
  unreachableFrom: z.array(z.string()).optional(),
});

const texts = z.array(z.string());
const nodeListSchema = z.object({
  nodes: z.array(nodeViewSchema),
  own: z.string().describe('The node that responded.'),
  isLoopback: z.boolean().describe('That node listens only on loopback, so no other machine can join it.'),
  hasFloatingAddress: z.boolean(),
});
export type NodeList = z.output<typeof nodeListSchema>;

const invitationSchema = z.object({
  command: z.string().describe('The command to run on the new machine.'),
  expiresAt: z.string(),
  risks: texts.describe('What the site may lose with the replaced node.'),
});
export type Invitation = z.output<typeof invitationSchema>;

const removalSchema = z.discriminatedUnion('state', [
  z.object({ names: texts, state: z.enum(['running', 'removed']) }),
  z.object({ names: texts, state: z.literal('unconfirmed'), risks: texts }),
  z.object({ names: texts, state: z.literal('failed'), problem: z.string() }),
]);
export type Removal = z.output<typeof removalSchema>;

/** Adds and removes nodes, and audits it. `lattice serve` implements this, since each change restarts the gateway. */
export interface NodeAdmin {
  /** The last removal that was started on this node. */
  readonly removal: Removal | undefined;
  list(): Promise<NodeList>;
  /** The open join tokens of all nodes, and the names of those that did not respond. */
  tokens(): Promise<{ tokens: Revocable[]; unreachable: string[] }>;
  invite(replace: string | undefined, actor: Record<string, string>): Promise<Invitation>;
  startRemoval(names: string[], accepted: string[], actor: Record<string, string>): void;
}

const name = z.string().regex(/^node-\d{1,9}$/, 'must be a name such as node-3');
const password = z.string().max(1_024).optional().describe("From the console: the operator's password.");
const confirmed = { access: 'admin', console: true, isSelfAudited: true } as const;

export const NODES = {
  list: operation('GET /nodes', 'The machines of a `lattice serve` site.', {
    console: true,
    response: nodeListSchema,
  }),
  invite: operation('POST /nodes/invitation', 'A command that joins one machine within an hour.', {
    ...confirmed,
    audit: 'token.create',
    body: z.strictObject({ password, replace: name.optional() }),
    response: invitationSchema,
  }),
  remove: operation('POST /nodes/removal', 'Start to remove offline nodes. This restarts the gateways.', {
    ...confirmed,
    audit: 'node.remove',
    body: z.strictObject({
      password,
      names: z.array(name).min(1).max(16),
      accepted: z.array(z.string()).default([]).describe('The `risks` of an `unconfirmed` removal.'),
    }),
    response: z.object({ gateway: z.string() }),
  }),
  removal: operation('GET /nodes/removal', 'The state of the last removal that this gateway started.', {
    access: 'admin',
    console: true,
    response: z.object({ removal: removalSchema.optional() }),
  }),
};
