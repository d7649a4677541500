import { createHmac } from 'node:crypto';
import { z } from 'zod';

const time = z.int().min(1e12, 'must be in milliseconds since 1970');

const previousSiteKeySchema = z.strictObject({
  siteKey: z.string().min(16).describe('A site key that was replaced.'),
  replacedMs: time.describe('When, in Unix milliseconds. Its passwords with a later issue number are refused.'),
  graceUntilMs: time.optional().describe('Its device passwords work until then. Default: they are refused.'),
});
export type PreviousSiteKey = z.output<typeof previousSiteKeySchema>;

export const previousSiteKeysSchema = z
  .array(previousSiteKeySchema)
  .optional()
  .describe('Keys that `siteKey` replaced, the latest first. They grant no gateway or admin access.');

export interface SiteKeyRing {
  siteKey: string;
  previousSiteKeys?: PreviousSiteKey[] | undefined;
}

/** Names a key in logs and output without revealing it. */
export function keyIdOf(siteKey: string): string {
  return createHmac('sha256', siteKey).update('lattice/v1/key-id').digest('hex').slice(0, 12);
}

export function isInGrace({ graceUntilMs }: Pick<PreviousSiteKey, 'graceUntilMs'>, nowMs: number): boolean {
  return graceUntilMs !== undefined && nowMs < graceUntilMs;
}

export function allSiteKeys({ siteKey, previousSiteKeys = [] }: SiteKeyRing): string[] {
  return [siteKey, ...previousSiteKeys.map((previous) => previous.siteKey)];
}
