import { z } from 'zod';
import { aclFilterSchema } from '../../core/auth/index.ts';

export const aclRuleSchema = z
  .strictObject({
    allow: aclFilterSchema.optional().describe('Topic filter to allow; `%u` is the username, `%c` the client id.'),
    deny: aclFilterSchema.optional().describe('Topic filter to deny. A deny overrides every allow, in any order.'),
    access: z.enum(['publish', 'subscribe', 'both']).default('both').describe('The operation that the rule covers.'),
    users: z.array(z.string().min(1)).min(1).optional().describe('Apply only to these user or device names.'),
    roles: z
      .array(z.enum(['operator', 'reader', 'client', 'device', 'anonymous']))
      .min(1)
      .optional()
      .describe('Apply only to these roles.'),
  })
  .refine(({ allow, deny }) => (allow === undefined) !== (deny === undefined), 'needs either allow or deny');

export type AclRule = z.output<typeof aclRuleSchema>;
