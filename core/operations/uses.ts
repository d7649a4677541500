import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { deviceLabelSchema, whereQuerySchema } from '../protocol/index.ts';

const location = deviceLabelSchema.shape.location.unwrap();
const named = location.min(1, 'must not be empty');
const usedBy = z.array(z.string()).describe('Such as `alert rule frost` or `user ada`.');
export const renameSchema = z.object({ from: named, to: named });

/** These operations all require the `operator` role, since their responses reveal the names of other users. */
export const USES = {
  find: operation('GET /uses', 'What uses some devices, a metric of theirs, or a contact.', {
    access: 'operator',
    console: true,
    query: z.strictObject({
      devices: z.string().optional().describe('Names or patterns, separated by spaces.'),
      where: whereQuerySchema,
      metric: z.string().optional(),
      contact: z.string().optional(),
      remove: z.stringbool().optional().describe('Warn of the effect of removing it.'),
      moveTo: location.optional().describe('Warn of the effect of giving the devices this location.'),
    }),
    response: z.object({ usedBy, warning: z.string().describe('Empty if there is none.') }),
  }),
  locations: operation('GET /locations', 'List the locations, and what uses them.', {
    access: 'operator',
    console: true,
    response: z.object({
      locations: z.array(z.object({ name: z.string(), devices: z.int(), usedBy })),
      unfinished: renameSchema.optional().describe('A rename that is running or was interrupted.'),
    }),
  }),
  rename: operation('POST /locations/rename', 'Rename a location everywhere. Repeat it if it was interrupted.', {
    access: 'admin',
    console: true,
    audit: 'location.rename',
    isSelfAudited: true,
    timeoutMs: 600_000,
    body: renameSchema.strict().extend({
      merge: z.boolean().default(false).describe('Accept that users and rules may gain devices.'),
      dryRun: z.boolean().default(false),
    }),
    response: renameSchema.extend({
      devices: z.int(),
      usedBy,
      needsMerge: z.boolean().describe('The rename is refused without `merge`.'),
      warning: z.string(),
    }),
  }),
};
