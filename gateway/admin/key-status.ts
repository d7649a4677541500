import { isInGrace, keyIdOf, type SiteKeyRing, siteRootKey } from '../../core/auth/index.ts';
import type { KeySummary } from '../../core/operations/admin.ts';
import { keyStateOf } from '../../core/site/local-mesh/index.ts';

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
