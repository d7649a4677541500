import { z } from 'zod';
import { issuerSchema } from '../../../core/auth/index.ts';
import type { Declaration } from '../../collections/index.ts';

/** Keyed with the site key, so a rotation of that key voids the secret. A record's id is `tokenIdOf` its hash. */
const hash = z.string();

const tokenSchema = issuerSchema.extend({
  hash,
  fleet: z.string(),
  location: z.string().optional(),
  createdMs: z.number(),
  expiresMs: z.number(),
  devicesMax: z.number(),
  used: z.number(),
  isRevoked: z.boolean().optional(),
});
export type FleetToken = z.output<typeof tokenSchema>;

const requestSchema = z.object({
  hash,
  tokenId: z.string(),
  login: z.string(),
  address: z.string(),
  sinceMs: z.number(),
  /** Set by the approval: the issue number of the Pi's password, which later revocations of the login apply to as usual. */
  issue: z.number().optional(),
  isRejected: z.boolean().optional(),
});
export type PiRequest = z.output<typeof requestSchema>;

// A restore drops both kinds, since they may have been used or revoked after the backup.
export const FLEET_TOKENS: Declaration<FleetToken> = {
  name: 'enrolment token',
  prefix: 'lattice/enrolment/v1/tokens/',
  schema: tokenSchema,
  refs: (token) => [token],
  grantsAccess: true,
  restored: () => undefined,
};

export const PI_REQUESTS: Declaration<PiRequest> = {
  name: 'enrolment request',
  prefix: 'lattice/enrolment/v1/requests/',
  schema: requestSchema,
  grantsAccess: true,
  restored: () => undefined,
};
