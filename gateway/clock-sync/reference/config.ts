import { z } from 'zod';

const NTP_PORT = 123;

const serverSchema = z.strictObject({
  host: z.string().min(1).max(255).describe('Host name or IP address.'),
  port: z.int().min(1).max(65_535).default(NTP_PORT).describe('UDP port.'),
});

export const ntpReferenceSchema = z.strictObject({
  kind: z.literal('ntp').describe('Take UTC from NTP servers.'),
  servers: z
    .array(serverSchema)
    .min(1)
    .max(16)
    .refine((all) => new Set(all.map(({ host, port }) => `${host} ${port}`)).size === all.length, 'duplicate server')
    .describe('NTP servers; three or more can outvote a wrong one.'),
  serversMin: z.int().min(1).max(16).optional().describe('Usable servers required. Default: half, rounded up.'),
  pollMs: z.int().min(4_000).max(1_024_000).default(16_000).describe('Poll interval; doubles when rate-limited.'),
  burstPackets: z.int().min(4).max(8).default(4).describe('Requests in the initial burst.'),
  burstSpacingMs: z.int().min(250).max(2_000).default(2_000).describe('Interval within the initial burst.'),
  rootDistanceMsMax: z.number().positive().max(16_000).default(1_000).describe('Largest usable root distance.'),
  frequencyTolerancePpm: z
    .number()
    .min(1)
    .max(500)
    .default(15)
    .describe('Assumed drift of the monotonic clock: 15 if the system disciplines it, 100 for a bare crystal.'),
});

const systemReferenceSchema = z.strictObject({
  kind: z.literal('system').describe('Take UTC from the synchronized system clock.'),
  pollMs: z.int().min(4_000).max(1_024_000).default(16_000).describe("Poll interval for the clock's sync status."),
});

export const referenceSchema = z.discriminatedUnion('kind', [ntpReferenceSchema, systemReferenceSchema]);
export type ReferenceConfig = z.output<typeof referenceSchema>;
export type NtpReferenceConfig = z.output<typeof ntpReferenceSchema>;
export type SystemReferenceConfig = z.output<typeof systemReferenceSchema>;
