import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { whereSchema } from '../protocol/devices/device-labels.ts';
import { requestSchema, SHADOW_BYTES_MAX, shadowDocumentSchema } from '../protocol/shadow/document.ts';
import { deviceFilterSchema } from './device-view.ts';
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
  listMatching: operation('GET /shadows', "Get the shadows of this site's devices that a selector matches.", {
    query: deviceFilterSchema.pick({ where: true }),
    response: z.array(z.object({ device: z.string(), shadow: shadowDocumentSchema.nullable() })),
  }),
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

const rolledOutSchema = z.object({
  id: z.string().exactOptional().describe('The id of a multi-site transaction.'),
  devices: z.array(z.object({ site: z.string(), device: z.string(), version: z.int() })),
  pendingSites: z
    .array(z.string())
    .describe('Sites that have not confirmed yet. They get the change once they are reachable.'),
});
export type RolledOut = z.output<typeof rolledOutSchema>;

export const desiredSchema = z.object({
  version: z.int().positive().describe('Starts at 1, and increments with each change.'),
  settings: z.record(z.string(), z.json()),
  changed: z
    .record(z.string(), z.object({ version: z.int().positive(), atMs: z.number() }))
    .default({})
    .describe('By setting: the version and time of its last change.'),
});

/** A multi-site change that is prepared but not yet applied at some site. */
const pendingSchema = z.object({
  id: z.string(),
  participants: z.array(z.string()),
  heldAt: z.array(z.string()).describe('The sites at which it is prepared.'),
  state: z
    .enum(['committing', 'aborting', 'undecided', 'inDoubt'])
    .describe(
      'The first two are decided but not applied. `inDoubt`: a site that may know the decision is unreachable.',
    ),
});
export type PendingChange = z.output<typeof pendingSchema>;
const fleetStatusSchema = z.object({
  decision: z.enum(['two-phase', 'paxos']),
  sites: z.array(z.object({ site: z.string(), isReachable: z.boolean(), reason: z.string().exactOptional() })),
  pending: z.array(pendingSchema),
  recovery: z
    .object({ committed: z.int(), aborted: z.int(), inDoubt: z.int(), forgotten: z.int() })
    .exactOptional()
    .describe('Counted since this gateway became leader. Absent on a follower.'),
});
export type FleetStatus = z.output<typeof fleetStatusSchema>;

export const FLEET = {
  change: operation(
    'POST /v1/fleet/changes',
    'Change desired settings atomically across devices and sites. `null` deletes a setting.',
    { audit: change.audit, isSelfAudited: true, body: z.strictObject({ changes }), response: rolledOutSchema },
  ),
  desired: operation('GET /v1/fleet/desired/:site/:device', 'Get committed desired settings.', {
    ...ofDevice,
    response: desiredSchema,
  }),
  status: operation('GET /v1/fleet/status', 'Status of the sites and their transactions.', {
    console: true,
    response: fleetStatusSchema,
  }),
};
