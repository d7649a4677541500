/* What the operations on devices' and users' accounts have in common. */
import { createPublicKey } from 'node:crypto';
import { z } from 'zod';
import { grantsSchema } from '../auth/index.ts';
import { CONVENTIONS, HTTP_KIND_NAMES } from '../inputs/index.ts';

export const deviceKindSchema = z.enum([...CONVENTIONS, ...HTTP_KIND_NAMES]);
export const dryRunQuery = z.object({ dryRun: z.stringbool().optional().describe('Only check the request.') });
/** 1 MiB, enough for an ACL. */
export const ACL_BYTES_MAX = 1024 * 1024;
export const customAclSchema = grantsSchema.optional().describe('Further topics. Not through the console.');

export const certificateRequestSchema = z.strictObject({
  publicKey: z.string().max(1_024).refine(isP256, 'must be an ECDSA P-256 public key, as PEM'),
  // Ten years, because devices cannot renew a certificate themselves.
  validDays: z.int().min(1).max(36_500).default(3_650),
});

/** The login and setup instructions of a device that was added, or whose password was rotated. */
export const credentialsSchema = z
  .object({
    site: z.string(),
    device: z.string().describe('The name in its login and topics.'),
    username: z.string(),
    password: z.string(),
    topic: z.string().optional(),
    url: z.string(),
    urls: z.array(z.string()),
    host: z.string(),
    port: z.int(),
    tlsUrl: z.string().optional(),
    tlsUrls: z.array(z.string()).optional(),
    ca: z.string().optional(),
    path: z.string().optional().describe('For a device that uses HTTP: the path in `urls`.'),
    token: z.string().optional().describe('For a device that uses HTTP: the secret that authenticates its uploads.'),
    kind: deviceKindSchema.optional(),
    place: z.string().describe("Where in the device's own interface the user enters the settings."),
    settings: z.string(),
    notes: z.array(z.string()),
    isLoopback: z.boolean(),
    certificate: z.object({ cert: z.string(), expiresAt: z.string() }).optional(),
    acl: grantsSchema.optional().describe("A new device's ACL."),
    wasRemoved: z
      .boolean()
      .optional()
      .describe('Whether a removed device had the name, and may have left it a history.'),
    isPolled: z.boolean().optional().describe('Whether only the site needs the password.'),
  })
  .meta({ id: 'Credentials' });
export type Credentials = z.infer<typeof credentialsSchema>;

/** A command that publishes a first reading. `login` has its options for logging in. */
export function publishCommand(
  { host, port, topic }: Pick<Credentials, 'host' | 'port' | 'topic'>,
  login: string,
): string {
  return `mosquitto_pub -h ${host} -p ${port} ${login} -q 1 -t ${topic} -m '{"temperature":21.5}'`;
}

export const ACL_CHANGE = {
  access: 'admin',
  isSelfAudited: true,
  bodyLimit: ACL_BYTES_MAX,
  body: z.strictObject({
    ...grantsSchema.shape,
    revoke: z.array(z.string()).default([]).describe('Entries to remove from all lists.'),
    clear: z.boolean().default(false).describe('Remove all earlier entries.'),
  }),
  response: z.object({ username: z.string(), role: z.string(), acl: grantsSchema }),
} as const;

function isP256(pem: string): boolean {
  try {
    return createPublicKey(pem).asymmetricKeyDetails?.namedCurve === 'prime256v1';
  } catch {
    return false;
  }
}
