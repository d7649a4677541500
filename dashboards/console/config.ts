import { z } from 'zod';
import { accountSchema, hasKeys, KEYS_REQUIRED, keySourceShape } from '../../core/auth/index.ts';
import { encryptionKeyFileSchema } from '../../core/base/encryption/index.ts';
import { storeTargetSchema } from '../../core/clients/store-client/index.ts';
import { tlsSchema } from '../../core/net/tls/index.ts';
import { isMeshName } from '../../core/protocol/index.ts';

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const target = storeTargetSchema.shape;
const port = z.int().min(0).max(65_535);

const fieldsSchema = z.strictObject({
  site: meshName.describe('Site name, as used in topics.'),
  listen: z
    .strictObject({
      host: z.string().default('127.0.0.1').describe('Address to bind.'),
      port: port.describe('TCP port; 0 picks a free one.'),
      names: z.array(z.string().min(1)).default([]).describe('Host headers accepted besides localhost.'),
    })
    .describe('HTTP listener.'),
  ...keySourceShape,
  accounts: z.array(accountSchema).default([]).describe('User accounts that may log in.'),
  accessToken: z
    .string()
    .min(16)
    .describe(
      'The console grants the operator role to a browser that opens `/?token=` with it. It also signs the login links that expire.',
    ),
  brokers: z
    .array(
      z.strictObject({
        id: meshName.describe('Broker id.'),
        host: z.string().describe('Broker host.'),
        port: port.describe('MQTT port.'),
      }),
    )
    .min(1)
    .describe('Brokers to monitor.'),
  dataDir: z.string().min(1).optional().describe('Folder for the account cache, used while no broker is reachable.'),
  encryptionKeyFile: encryptionKeyFileSchema,
  tls: tlsSchema,
  gateways: z
    .array(
      z.strictObject({ id: meshName.describe('Gateway id.'), http: z.url().describe('Base URL of its HTTP API.') }),
    )
    .default([])
    .describe('Gateways to monitor.'),
  nodes: z
    .array(
      z.strictObject({
        name: meshName.describe('Node name.'),
        hostname: z.string().describe("Its machine's name."),
        parts: z.array(meshName).describe('Ids of its broker, gateway and store.'),
      }),
    )
    .optional()
    .describe("The site's machines. `lattice serve` sets it."),
  store: z
    .strictObject({
      driver: target.driver,
      url: z.url().describe('Base URL of the store.'),
      queryUrl: target.queryUrl,
      others: z.array(z.url()).default([]).describe('Failover store URLs.'),
      database: z.string().min(1).describe('Database name.'),
      bucket: z.string().min(1).optional().describe('InfluxDB 2 bucket or InfluxDB 3 database; replaces `database`.'),
      token: target.token,
      username: z
        .string()
        .optional()
        .describe("Store username. Default: the console's machine account, for an embedded store."),
      password: z.string().optional().describe("Store password. Default: that of the console's machine account."),
    })
    .describe('Time-series store to query.'),
});
export const consoleConfigSchema = fieldsSchema.refine(hasKeys, KEYS_REQUIRED);

export type ConsoleConfig = z.output<typeof consoleConfigSchema>;
