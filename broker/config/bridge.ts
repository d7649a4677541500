import { z } from 'zod';

import { brokerUrlSchema, isMeshName } from '../../core/protocol/index.ts';

const KIB = 1_024;
const MIB = 1_024 * KIB;

const prefix = z
  .string()
  .max(512)
  .refine((text) => !/[+#\0]/.test(text), 'a prefix must not contain wildcards')
  .default('');

/** Wildcards must fill a level, and `#` must be last (MQTT 3.1.1, 4.7.1). */
const filter = z
  .string()
  .min(1)
  .max(512)
  .refine((text) => !text.includes('\0') && text.split('/').every(isLevel), 'not an MQTT filter');

const routeSchema = z
  .strictObject({
    direction: z.enum(['in', 'out', 'both']).describe('`in` imports from the remote broker, `out` exports to it.'),
    filter: filter.describe('Topic filter, without the prefixes.'),
    localPrefix: prefix.describe('Topic prefix on this broker.'),
    remotePrefix: prefix.describe('Topic prefix on the remote broker.'),
    qos: z
      .union([z.literal(0), z.literal(1)], 'the highest QoS of a bridge is 0 or 1')
      .default(1)
      .describe('Highest QoS; QoS 2 messages are downgraded.'),
  })
  .refine(
    (route) => !`${route.localPrefix}${route.filter}`.startsWith('$'),
    'topics that start with $ cannot be bridged',
  )
  .refine(
    (route) => !/^\$(SYS|share|queue)\//.test(`${route.remotePrefix}${route.filter}`),
    'remote system topics and shared subscriptions cannot be bridged',
  );

const bridgeSchema = z
  .strictObject({
    id: z
      .string()
      .refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores')
      .describe('Bridge id, unique in this broker.'),
    url: brokerUrlSchema.describe('URL of the remote broker.'),
    protocolVersion: z
      .union([z.literal(4), z.literal(5)])
      .default(5)
      .describe('5 for MQTT 5, which detects loops reliably; 4 for MQTT 3.1.1.'),
    bridgeBit: z
      .boolean()
      .default(true)
      .describe(
        "Identify as a bridge in MQTT 3.1.1, like Mosquitto's `try_private`. Dropped if refused; set false if the remote broker disconnects instead.",
      ),
    username: z.string().min(1).optional().describe('Username at the remote broker.'),
    password: z.string().optional().describe('Password at the remote broker.'),
    passwordFile: z.string().min(1).optional().describe('File with the password on line 1; read at each connect.'),
    clientId: z.string().min(1).max(256).optional().describe('Client id. Default: unique to this bridge.'),
    tls: z
      .strictObject({
        caFile: z.string().min(1).optional().describe('PEM file of the trusted CA.'),
        certFile: z.string().min(1).optional().describe('PEM file of the client certificate.'),
        keyFile: z.string().min(1).optional().describe('PEM file of the private key.'),
      })
      .refine(({ certFile, keyFile }) => (certFile === undefined) === (keyFile === undefined), {
        error: 'certFile and keyFile must be set together',
      })
      .optional()
      .describe('TLS files, read at each connect.'),
    keepaliveS: z.int().min(1).max(65_535).default(30).describe('MQTT keepalive interval.'),
    cleanStart: z.boolean().default(false).describe('Keep no session at the remote broker while offline.'),
    routes: z.array(routeSchema).min(1).describe('Topics to bridge; the first match applies.'),
    queueMessagesMax: z.int().min(1).default(100_000).describe('Outbound queue limit, in messages.'),
    queueBytesMax: z
      .int()
      .min(KIB)
      .default(64 * MIB)
      .describe('Outbound queue limit. A full queue drops QoS 0 first, then the oldest message.'),
    inflightMessagesMax: z.int().min(1).max(60_000).default(1_000).describe('Limit of unacknowledged sends.'),
  })
  .refine(({ password, passwordFile }) => password === undefined || passwordFile === undefined, {
    error: 'password or passwordFile, not both',
    path: ['passwordFile'],
  })
  .refine(
    ({ username, password, passwordFile }) => username !== undefined || (password ?? passwordFile) === undefined,
    {
      error: 'a password requires a username',
      path: ['username'],
    },
  );

export const bridgesSchema = z
  .array(bridgeSchema)
  .refine((bridges) => new Set(bridges.map(({ id }) => id)).size === bridges.length, 'duplicate bridge id')
  .default([]);

export type BridgeConfig = z.output<typeof bridgeSchema>;
export type BridgeRoute = z.output<typeof routeSchema>;

function isLevel(level: string, at: number, levels: string[]): boolean {
  if (level === '#') return at === levels.length - 1;
  return level === '+' || !/[+#]/.test(level);
}
