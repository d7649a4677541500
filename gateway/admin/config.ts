import { z } from 'zod';

const port = z.int().min(1).max(65_535);

export const adminConfigSchema = z
  .strictObject({
    meshDir: z.string().min(1).optional().describe('Data folder of `lattice up` or `lattice serve`, which set it.'),
    brokers: z
      .array(
        z.strictObject({
          id: z.string().describe('Broker id.'),
          host: z.string().describe('Broker host.'),
          port: port.describe('MQTT port.'),
        }),
      )
      .default([])
      .describe("The site's brokers, in a hand-written configuration."),
    gateways: z
      .array(
        z.strictObject({ id: z.string().describe('Gateway id.'), http: z.url().describe('Base URL of its HTTP API.') }),
      )
      .default([])
      .describe("The site's gateways, in a hand-written configuration."),
    localOnly: z
      .boolean()
      .default(false)
      .describe(
        'Accept changes of accounts, keys, nodes and site settings, signing and backups only from this machine. docs/reference/access.md has the list.',
      ),
  })
  .refine(({ meshDir, brokers }) => meshDir !== undefined || brokers.length > 0, 'brokers must name a broker');
export type AdminConfig = z.output<typeof adminConfigSchema>;
