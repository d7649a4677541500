import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';

export const openTokenSchema = z
  .object({
    id: z.string(),
    kind: z.enum(['join', 'install', 'enrolment', 'invitation', 'hub', 'link']),
    subject: z
      .string()
      .describe('The issuing node, the Pi, the fleet, the invited user or site, or the board and link.'),
    by: z.string().optional().describe('The issuer, if the token names one.'),
    expiresMs: z.number().optional().describe('A link does not expire.'),
  })
  .meta({ id: 'Token' });
export type OpenToken = z.infer<typeof openTokenSchema>;

/** `actor` names the caller for an audit entry. */
export type Revocable = OpenToken & { revoke(actor: Record<string, string>): Promise<unknown> };

const listSchema = z.object({
  tokens: z.array(openTokenSchema),
  unreachable: z.array(z.string()).describe('Nodes that did not respond, whose join tokens are missing.'),
});
export type TokenList = z.infer<typeof listSchema>;

export const TOKENS = {
  list: operation(
    'GET /tokens',
    'List the join tokens, install lines, enrolment tokens, invitations and board links that work.',
    {
      access: 'admin',
      console: true,
      response: listSchema,
    },
  ),
  revoke: operation('DELETE /tokens/:id', 'Revoke one of them.', {
    access: 'admin',
    console: true,
    audit: 'token.revoke',
    isSelfAudited: true,
    response: openTokenSchema,
  }),
};
