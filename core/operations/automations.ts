import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { alertNameSchema } from '../protocol/alerts/alert-rules.ts';
import * as schemas from '../protocol/automations/automations.ts';
import { revisionQuery } from '../protocol/records.ts';
import { ofDevice } from './devices.ts';
import { ruleLimits } from './limits.ts';

const change = { console: true, isSelfAudited: true, response: schemas.automationSchema } as const;
const ofRule = { ...change, params: z.object({ name: alertNameSchema }) };

// Commands are published with the site's admin account, so the operations that choose a topic need `admin` access.
export const AUTOMATIONS = {
  view: operation('GET /automations', 'List automations and their state.', {
    console: true,
    response: schemas.automationsViewSchema,
  }),
  history: operation('GET /automations/history', 'Recent switching and faults, newest first.', {
    console: true,
    query: z.strictObject({
      name: z.string().max(200).optional(),
      limit: z.coerce.number().int().min(1).max(1_000).default(100),
    }),
    response: z.array(schemas.automationEventSchema),
  }),
  add: operation('POST /automations', 'Add or replace an automation.', {
    ...change,
    access: 'admin',
    query: revisionQuery,
    audit: 'automation.add',
    body: schemas.automationRequestSchema.extend(ruleLimits),
  }),
  preview: operation('POST /automations/preview', 'What an automation would have done over the last 24 hours.', {
    console: true,
    body: schemas.automationRequestSchema.extend(ruleLimits),
    response: schemas.automationPreviewSchema,
  }),
  switches: operation('GET /automations/switches', 'List the first 1,000 switchable outputs, as DEVICE:OUTPUT.', {
    console: true,
    response: z.array(z.string()),
  }),
  remove: operation('DELETE /automations/:name', 'Remove an automation, and put its switch in the safe state.', {
    ...ofRule,
    query: revisionQuery,
    audit: 'automation.remove',
  }),
  pause: operation('POST /automations/:name/pause', 'Pause an automation, and put its switch in the safe state.', {
    ...ofRule,
    audit: 'automation.pause',
  }),
  resume: operation('POST /automations/:name/resume', 'Resume a paused, locked-out or stopped automation.', {
    ...ofRule,
    audit: 'automation.resume',
  }),
  test: operation('POST /automations/:name/test', 'Evaluate an automation without switching.', {
    console: true,
    params: ofRule.params,
    audit: 'automation.test',
    body: z.strictObject({
      values: z
        .array(z.tuple([z.string().max(200), z.string().max(200)]))
        .max(20)
        .default([])
        .describe('Metrics and the values to assume.'),
      run: z.enum(['enter', 'leave']).optional().describe('Also run these actions.'),
    }),
    response: schemas.automationTestSchema,
  }),
  outputs: operation('GET /devices/:site/:device/switch', "List a device's switchable outputs.", {
    ...ofDevice,
    scope: 'device',
    response: z.array(schemas.switchViewSchema),
  }),
  switch: operation('POST /devices/:site/:device/switch', 'Switch an output by hand, overriding its automation.', {
    ...ofDevice,
    staff: true,
    scope: 'device',
    access: 'admin',
    audit: 'device.switch',
    body: schemas.switchRequestSchema,
    response: schemas.switchViewSchema,
  }),
};
