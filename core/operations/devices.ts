import { z } from 'zod';
import { operation } from '../gateway-client/index.ts';
import { CONVENTIONS, HTTP_KIND_NAMES } from '../inputs/index.ts';
import * as protocol from '../protocol/index.ts';
import { QUICK_READ } from './gateway.ts';

export const meshName = z
  .string()
  .refine(protocol.isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
export const ofDevice = { console: true, params: z.object({ site: meshName, device: meshName }) } as const;
const change = { console: true, isSelfAudited: true } as const;
const ofAccount = { ...change, access: 'admin' } as const;
const kind = z.strictObject({
  kind: z.enum(CONVENTIONS).optional().describe("The firmware. Default: Lattice's own topics."),
});
const { method, params, id } = protocol.deviceCommandSchema.shape;

export const DEVICES = {
  list: operation(
    'GET /devices',
    'List devices with their latest values: the first 1,000, unless `all=true`, which also adds `tsMs` where known.',
    { ...QUICK_READ, query: z.object({ all: z.preprocess((text) => text === 'true', z.boolean()).optional() }) },
  ),
  get: operation('GET /devices/:site/:device', 'Get one device.', QUICK_READ),
  add: operation('POST /devices/:site/:device', "Add a device, and return its login and its firmware's settings.", {
    ...ofAccount,
    audit: 'device.add',
    body: z.strictObject({
      kind: z
        .enum([...CONVENTIONS, ...HTTP_KIND_NAMES])
        .optional()
        .describe("The firmware, or the sender of HTTP requests. Default: Lattice's own topics."),
    }),
  }),
  remove: operation('DELETE /devices/:site/:device', "Revoke a device's access and clear its live state.", {
    ...ofAccount,
    audit: 'device.remove',
  }),
  removeSimulated: operation('POST /simulated-devices/remove', 'Remove the devices that `lattice sim` left behind.', {
    ...ofAccount,
    audit: 'device.remove',
    timeoutMs: 600_000,
    body: z.strictObject({ dryRun: z.boolean().default(false).describe('Only list them.') }),
    response: z.object({ site: z.string(), devices: z.array(z.string()) }),
  }),
  rotate: operation('POST /devices/:site/:device/rotate', 'Issue a new password and revoke the earlier ones.', {
    ...ofAccount,
    audit: 'device.rotate',
    body: kind,
  }),
  call: operation('POST /devices/:site/:device/call', 'Call a method and return its result.', {
    ...change,
    audit: 'device.call',
    body: z.strictObject({
      method,
      params,
      id: id.optional().describe('Idempotency key, to retry an earlier call.'),
      timeoutS: z.int().min(1).max(60).default(10),
    }),
  }),
  label: operation('POST /devices/:site/:device/label', "Set a device's label or location. An empty text removes it.", {
    ...change,
    audit: 'device.set',
    body: protocol.deviceLabelSchema,
    response: protocol.deviceLabelSchema.loose(),
  }),
  labels: operation('GET /device-labels', 'Labels and locations of all devices.', {
    ...QUICK_READ,
    query: z.object({ revision: z.coerce.number().int().optional() }),
    response: protocol.deviceLabelsSchema,
  }),
  decode: operation('POST /decode', 'Show how a message would be decoded.', {
    access: 'reader',
    console: true,
    body: z.strictObject({
      topic: z.string().regex(/^[^+#]+$/, 'must be a topic without wildcards'),
      payloadBase64: z.base64(),
    }),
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
