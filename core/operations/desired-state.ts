import { z } from 'zod';
import { operation } from '../gateway-client/index.ts';
import { whereSchema } from '../protocol/devices/device-labels.ts';
import { requestSchema, SHADOW_BYTES_MAX, shadowDocumentSchema } from '../protocol/shadow/document.ts';
import { meshName, ofDevice } from './devices.ts';

/** The most devices in one configuration change, over all sites. */
export const CHANGE_DEVICES_MAX = 60;
const setting = z.string().min(1).max(128);
const settings = z
  .record(setting, z.json())
  .refine((all) => Object.keys(all).length > 0, 'must contain at least one setting');
const changes = z
  .array(z.strictObject({ site: meshName, device: meshName, settings }))
  .min(1)
  .max(CHANGE_DEVICES_MAX);
const ofShadow = { ...ofDevice, response: shadowDocumentSchema };
const change = { ...ofShadow, audit: 'fleet.desired.set', isSelfAudited: true, bodyLimit: SHADOW_BYTES_MAX } as const;

export const SHADOWS = {
  get: operation('GET /devices/:site/:device/shadow', 'Get a device shadow.', ofShadow),
  update: operation('POST /devices/:site/:device/shadow', 'Update `state.desired`.', {
    ...change,
    body: requestSchema,
  }),
  updateMatching: operation('POST /shadows', "Update `state.desired` of this site's devices that a selector matches.", {
    audit: change.audit,
    isSelfAudited: true,
    console: true,
    timeoutMs: 300_000,
    bodyLimit: SHADOW_BYTES_MAX,
    body: z.strictObject({
      where: whereSchema.min(1),
      state: z.strictObject({ desired: requestSchema.shape.state.shape.desired.unwrap().unwrap() }),
      dryRun: z.boolean().optional(),
    }),
    response: z.object({ site: z.string(), devices: z.array(z.string()) }),
  }),
  settle: operation('POST /devices/:site/:device/shadow/settle', 'Resolve a conflict.', {
    ...change,
    body: z.strictObject({ setting, value: z.json() }),
  }),
};

export const FLEET = {
  change: operation(
    'POST /v1/fleet/changes',
    'Change desired settings atomically across devices and sites. `null` deletes a setting.',
    { audit: change.audit, isSelfAudited: true, body: z.strictObject({ changes }) },
  ),
  desired: operation('GET /v1/fleet/desired/:site/:device', 'Get committed desired settings.', ofDevice),
  status: operation('GET /v1/fleet/status', 'Status of the sites and their transactions.', { console: true }),
};
