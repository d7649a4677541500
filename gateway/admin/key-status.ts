import { z } from 'zod';
import { isInGrace, keyIdOf, type SiteKeyRing } from '../../core/auth/index.ts';
import { keyStateOf } from '../../core/local-mesh/index.ts';
import { siteRootKey } from '../cluster/audit-log/index.ts';

const GRACE_MS_MAX = 365 * 86_400_000;
export const rotateRequestSchema = z.strictObject({ graceMs: z.int().min(0).max(GRACE_MS_MAX) });

/** A site's keys without their secrets. */
export const keySummarySchema = z.object({
  keyId: z.string(),
  keyState: z.string(),
  previous: z.array(
    z.object({
      keyId: z.string(),
      replacedAt: z.string(),
      graceUntil: z.string().optional(),
      isInGrace: z.boolean(),
      /** Verifies an audit log that was exported while this key was current. */
      auditRoot: z.string(),
    }),
  ),
});
export type KeySummary = z.infer<typeof keySummarySchema>;

export const keyStatusSchema = keySummarySchema.extend({
  /** Each device with the id of the key behind its last login. */
  logins: z.array(z.tuple([z.string(), z.string()])),
});

export function summarizeKeys(keys: SiteKeyRing, nowMs: number): KeySummary {
  return {
    keyId: keyIdOf(keys.siteKey),
    keyState: keyStateOf(keys),
    previous: (keys.previousSiteKeys ?? []).map(({ siteKey, replacedMs, graceUntilMs }) => ({
      keyId: keyIdOf(siteKey),
      replacedAt: new Date(replacedMs).toISOString(),
      graceUntil: graceUntilMs === undefined ? undefined : new Date(graceUntilMs).toISOString(),
      isInGrace: isInGrace({ graceUntilMs }, nowMs),
      auditRoot: siteRootKey(siteKey).publicKey,
    })),
  };
}
