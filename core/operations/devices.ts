import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { logPageSchema } from '../device/calls/log-page.ts';
import { CONVENTIONS, explanationSchema } from '../inputs/index.ts';
import * as protocol from '../protocol/index.ts';
import {
  ACL_BYTES_MAX,
  ACL_CHANGE,
  certificateRequestSchema,
  credentialsSchema,
  customAclSchema,
  deviceKindSchema,
  dryRunQuery,
} from './accounts.ts';
import { deviceFilterSchema, deviceQuerySchema, deviceSchema, LIST_TIMEOUT_MS } from './device-view.ts';
import { QUICK_READ } from './gateway.ts';
import { pageQuery } from './totals.ts';

export const meshName = z
  .string()
  .refine(protocol.isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
export const ofDevice = { console: true, params: z.object({ site: meshName, device: meshName }) } as const;
const change = { console: true, isSelfAudited: true } as const;
const ofAccount = { ...change, access: 'admin' } as const;
const certificate = certificateRequestSchema
  .optional()
  .describe('Also issue a client certificate. Not through the console.');
const { method, params, id } = protocol.deviceCommandSchema.shape;

const batterySchema = z.object({
  device: z.string(),
  label: z.string().optional(),
  location: z.string().optional(),
  lastSeenMs: z.number().optional(),
  metric: z.string(),
  charge: z.number().describe('From 0 to 100. Without `isPercent`, it is a guess that serves only for sorting.'),
  isPercent: z.boolean(),
  isLow: z.boolean(),
});
export type Battery = z.output<typeof batterySchema>;

export const TOTAL_HEADER = 'x-total-count';

export const DEVICES = {
  list: operation(
    'GET /devices',
    'List devices with their latest values, 1,000 at a time. The headers `X-Total-Count` and `Link` give the total and the next page.',
    {
      console: true,
      scope: 'filter',
      timeoutMs: LIST_TIMEOUT_MS,
      query: deviceQuerySchema.omit({ imported: true }).extend({
        only: z.string().includes('/').optional().describe('Lists just this `SITE/DEVICE`, or `SITE/DEVICE,DEVICE`.'),
      }),
      response: z.array(deviceSchema),
    },
  ),
  matching: operation('GET /device-names', 'The names of the devices that a selector matches, sorted.', {
    scope: 'filter',
    console: true,
    query: deviceFilterSchema,
    response: z.object({ site: z.string(), devices: z.array(z.string()) }),
  }),
  get: operation('GET /devices/:site/:device', 'Get one device.', {
    console: true,
    scope: 'device',
    timeoutMs: 8_000,
    response: deviceSchema,
  }),
  name: operation('GET /devices/:site/:device/name', "The name in a device's login and topics.", {
    scope: 'device',
    console: true,
    query: z.object({
      isNew: z
        .literal('true')
        .optional()
        .describe('Refuse a new name that differs from that of a device only in case.'),
    }),
    response: z.object({ ownName: z.string(), warning: z.string().describe('Empty if a device has the name.') }),
  }),
  reserve: operation('POST /device-names', 'Derive a name that was never used from a label, and give it that label.', {
    ...ofAccount,
    audit: 'device.set',
    body: z.strictObject({
      label: protocol.deviceLabelSchema.shape.label.unwrap().min(1, 'must not be empty'),
      kind: deviceKindSchema.optional().describe('Refuse a name that this firmware cannot have.'),
      dryRun: z.boolean().default(false).describe('Only derive the name.'),
    }),
    response: z.object({ device: z.string() }),
  }),
  add: operation('POST /devices/:site/:device', "Add a device, and return its login and its firmware's settings.", {
    ...ofAccount,
    audit: 'device.add',
    bodyLimit: ACL_BYTES_MAX,
    response: credentialsSchema,
    body: z.strictObject({
      kind: deviceKindSchema
        .optional()
        .describe("The firmware, or the sender of HTTP requests. Default: Lattice's own topics."),
      acl: customAclSchema,
      certificate,
    }),
  }),
  acl: operation('POST /devices/:site/:device/acl', "Change a device's ACL, and return it.", {
    ...ACL_CHANGE,
    audit: 'device.acl',
  }),
  remove: operation('DELETE /devices/:site/:device', "Revoke a device's access and clear its live state.", {
    ...ofAccount,
    audit: 'device.remove',
    query: dryRunQuery,
    response: z.object({ site: z.string(), device: z.string(), isRemoved: z.boolean() }),
  }),
  removeSimulated: operation('POST /simulated-devices/remove', 'Remove the devices that `lattice sim` left behind.', {
    ...ofAccount,
    audit: 'device.remove',
    timeoutMs: 600_000,
    body: z.strictObject({
      dryRun: z.boolean().default(false).describe('Only list them.'),
      stopped: z
        .array(meshName)
        .optional()
        .describe('Only these, by their own names, whether or not they count as running.'),
    }),
    bodyLimit: 8 * 1024 * 1024,
    response: z.object({ site: z.string(), devices: z.array(z.string()), running: z.int().optional() }),
  }),
  rotate: operation('POST /devices/:site/:device/rotate', 'Issue a new password and revoke the earlier ones.', {
    ...ofAccount,
    audit: 'device.rotate',
    body: z.strictObject({
      kind: z.enum(CONVENTIONS).optional().describe("The firmware. Default: Lattice's own topics."),
      certificate,
    }),
    response: credentialsSchema,
  }),
  call: operation('POST /devices/:site/:device/call', 'Call a method and return its result.', {
    ...change,
    audit: 'device.call',
    response: z.object({ device: z.string(), id: z.string(), result: protocol.anyJson.optional() }),
    body: z.strictObject({
      method,
      params,
      id: id.optional().describe('Idempotency key, to retry an earlier call.'),
      timeoutS: z.int().min(1).max(60).default(10),
    }),
  }),
  logs: operation('GET /devices/:site/:device/logs', "The last lines of a device's log, or those after a cursor.", {
    ...ofDevice,
    access: 'operator',
    query: z.object({
      lines: z.coerce.number().int().min(1).max(200).default(50),
      cursor: z
        .string()
        .regex(/^[\w-]{1,64}:[\w-]{1,64}$/)
        .optional()
        .describe('From the previous response.'),
    }),
    response: logPageSchema,
  }),
  label: operation(
    'POST /devices/:site/:device/label',
    "Set a device's label, location, attributes or silence limit.",
    {
      ...change,
      audit: 'device.set',
      query: z.object({ isNew: z.literal('true').optional().describe('The device need not exist yet.') }),
      body: protocol.deviceSettingsSchema.describe('An empty text removes a label, location or attribute.'),
      response: deviceSchema
        .pick({ label: true, location: true, attributes: true })
        .extend({ silentAfterMs: z.int().nullish(), site: z.string(), device: z.string() }),
    },
  ),
  labels: operation('GET /device-labels', 'Labels and locations of all devices.', {
    ...QUICK_READ,
    scope: 'filter',
    query: z.object({
      revision: z.coerce.number().int().optional(),
      attributes: z.stringbool().optional(),
      device: z.string().optional().describe('Only this device.'),
      changes: z
        .stringbool()
        .optional()
        .describe('Only the devices that changed since `revision`, if those are known.'),
    }),
    response: protocol.deviceLabelsSchema,
  }),
  batteries: operation('GET /device-batteries', 'The devices with a battery, emptiest first, 500 at a time.', {
    scope: 'filter',
    console: true,
    query: pageQuery.extend({ limit: pageQuery.shape.limit.unwrap().default(500) }),
    response: z.object({ total: z.int(), batteries: z.array(batterySchema) }),
  }),
  otherSites: operation('GET /device-sites', 'Up to 20 other site names under which devices report here.', {
    ...QUICK_READ,
    scope: 'filter',
    console: true,
    response: z.array(z.string()),
  }),
  storedName: operation('GET /decode/name', "The name under which a device in an account's messages would be stored.", {
    query: z.object({ account: z.string().min(1), device: z.string() }),
    response: z.object({ device: z.string() }),
  }),
  decode: operation('POST /decode', 'Show how a message would be decoded.', {
    access: 'reader',
    console: true,
    body: z.strictObject({
      topic: z.string().regex(/^[^+#]+$/, 'must be a topic without wildcards'),
      payloadBase64: z.base64(),
    }),
    response: explanationSchema,
  }),
  rejections: operation(
    'GET /devices/:site/:device/rejections',
    "List a device's recent refused logins and rejected messages, from all brokers and gateways.",
    { ...ofDevice, response: protocol.deviceRejectionsSchema },
  ),
  trace: operation(
    'POST /devices/:site/:device/trace',
    "Start or renew a trace of a device's next messages, and return all that it has seen.",
    {
      access: 'reader',
      isIdempotent: true,
      params: ofDevice.params,
      body: protocol.traceRequestSchema,
      response: protocol.traceViewSchema,
    },
  ),
};
