import { decryptSecret, encryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import { SSO, type SsoSettings, ssoSettingsSchema } from '../../../core/operations/sso.ts';
import { type Declaration, movedScope, scopeRefs } from '../../collections/index.ts';

/** The provider and its groups, as one encrypted record. If it is damaged, it admits nobody. */
export const SIGN_ON: Declaration<SsoSettings> = {
  name: 'sign-on group',
  prefix: 'lattice/sso/v1/settings',
  // A digest of the secret would let a caller test guesses.
  configurationOf: (all) => ({ ...all, provider: { ...all.provider, clientSecret: undefined } }),
  schema: ssoSettingsSchema,
  encode: (settings, keys) => encryptSecret('sso', settings, keys as SiteKeyRing),
  decode: (value, keys) => decryptSecret('sso', value, keys as SiteKeyRing),
  refs: ({ groups }) => groups.flatMap(({ group, scope }) => scopeRefs(scope).map((ref) => ({ ...ref, part: group }))),
  moved: (settings, change) => ({
    ...settings,
    groups: settings.groups.map((group) => ({ ...group, scope: movedScope(group.scope, change) })),
  }),
  moveAct: SSO.allow.audit,
  grantsAccess: true,
  auditsUnchanged: true,
};
