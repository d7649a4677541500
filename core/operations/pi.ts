import type { Readable } from 'node:stream';
import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { signedChangeSchema } from '../device/setup/index.ts';
import { changeTargetSchema, setupReportSchema } from '../device/setup/schemas.ts';
import { SHIPPED_MAPS } from '../inputs/modbus/shipped-maps.ts';
import { anyJson } from '../protocol/index.ts';
import { meshName, ofDevice } from './devices.ts';

const installLineSchema = z.object({
  device: z.string(),
  line: z.string().describe('The shell command to paste on the Pi.'),
  expiresMs: z.number(),
  isNew: z.boolean(),
  isLoopback: z.boolean(),
});
export type InstallLine = z.output<typeof installLineSchema>;

export interface PiLogin {
  node: string;
  site: string;
  brokers: readonly string[];
  password: string;
  ca: string | undefined;
  releaseKeys: readonly string[];
}

const texts = z.array(z.string().max(4_096)).max(32).exactOptional();
const setupOptionsSchema = z.strictObject({
  sensors: texts,
  serial: texts,
  command: texts,
  modbus: texts,
  map: z
    .array(z.union([z.enum(Object.keys(SHIPPED_MAPS)), z.record(z.string(), anyJson)]))
    .max(32)
    .exactOptional(),
  columns: z.array(z.string()).exactOptional(),
  every: z.int().exactOptional().describe('In ms.'),
  gpioInput: texts,
  gpioOutput: texts,
  remove: texts,
});
/** The options of `lattice device set` for a Pi. */
export type SetupOptions = z.infer<typeof setupOptionsSchema>;

const piSetupSchema = setupReportSchema.extend({
  since: z
    .number()
    .describe(
      'The first version of the changes that were last queued together. `changes` also has those that are still queued.',
    ),
  next: changeTargetSchema.describe('What a new change must be signed for.'),
  isOnline: z.boolean(),
});
export type PiSetup = z.output<typeof piSetupSchema>;

/** What a Pi downloads. firmware-shim implements it, and the caller that starts a gateway passes it in. */
export interface PiInstaller {
  script(target: { url: string; pins: string; site: string; node: string }, sensors?: string[]): Promise<string>;
  /** A gzipped Node.js, if this machine has one for the architecture. */
  runtime(arch: string): Readable | undefined;
  /** A script that writes the Pi's own files. `bootConfig` is its present config.txt. */
  settings(login: PiLogin, bootConfig: Buffer, sensors?: string[]): string;
}

const withToken = {
  access: 'public',
  params: z.object({ login: meshName, token: z.string() }),
  responseType: 'text/plain',
} as const;

export const PI = {
  sensors: operation('GET /pi-sensors', 'List the sensors that a Pi supports.', {
    console: true,
    scope: 'open',
    query: z.object({ check: z.string().max(1_024).optional().describe('Comma-separated sensors to validate.') }),
    response: z.array(z.string()),
  }),
  line: operation(
    'POST /devices/:site/:device/install-line',
    'Create a one-time line that installs the shim on a Pi.',
    {
      ...ofDevice,
      access: 'admin',
      audit: 'device.install-line',
      isSelfAudited: true,
      body: z.strictObject({
        sensors: z
          .array(z.string().max(32))
          .max(32)
          .optional()
          .describe('Added to those that the Pi has; `none` removes those.'),
      }),
      response: installLineSchema,
    },
  ),
  setup: operation('GET /devices/:site/:device/setup', "A Pi's sensors and inputs, and its latest changes.", {
    ...ofDevice,
    response: z.union([piSetupSchema, z.object({ unavailable: z.string() })]),
  }),
  change: operation('POST /devices/:site/:device/setup', "Sign and queue a change of a Pi's sensors and inputs.", {
    ...ofDevice,
    access: 'admin',
    audit: 'device.setup',
    isSelfAudited: true,
    bodyLimit: 512 * 1024,
    body: setupOptionsSchema.extend({
      signed: signedChangeSchema()
        .optional()
        .describe("Instead of the options: a change signed with the caller's key."),
    }),
    response: z.object({ version: z.int() }),
  }),
  script: operation('GET /pi/:login/:token', "An install line's script, or one that says why it is void.", withToken),
  runtime: operation('GET /pi/:login/:token/node', 'Download Node.js for an install line.', {
    ...withToken,
    query: z.object({ arch: z.enum(['arm64', 'x64']) }),
    responseType: 'application/gzip',
  }),
  redeem: operation('POST /pi/:login/:token', "Exchange an install line's token for a new device password.", {
    ...withToken,
    audit: 'device.install',
    isSelfAudited: true,
    body: z.object({ bootConfig: z.base64() }),
  }),
};
