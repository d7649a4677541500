export { type AccountChange, assertDeniesHold, changedRecord, isDeviceDeny } from './account-change.ts';
export { AccountDirectory } from './account-directory.ts';
export { type AccountGroup, parentsOf } from './account-groups.ts';
export {
  type AccountRecord,
  ADMIN_USERNAME,
  accountKeyOf,
  accountTopic,
  decodeAccount,
  decodeStoredAccount,
  encodeAccount,
  escapeUsername,
  recordSchema as accountRecordSchema,
} from './account-record.ts';
export {
  type Account,
  accountSchema,
  assertUnreserved,
  type ConfiguredAccount,
  type Identity,
  isProcessName,
  isReservedName,
  mayChangeSite,
  ROLES,
  type Role,
} from './accounts.ts';
export { Authenticator, type Login, type LoginResult } from './authenticator.ts';
export { basicAuthHeader, parseBasicAuth } from './basic-auth.ts';
export { BoundedSemaphore } from './bounded-semaphore.ts';
export {
  accountKeysOf,
  consoleCredentials,
  hasKeys,
  KEYS_REQUIRED,
  type KeySource,
  keySourceShape,
  ownLogin,
  storeCredentials,
} from './credentials.ts';
export { DELEGATION_HEADER, type Delegation, LOGIN_LINK_USER, signDelegation, verifyDelegation } from './delegation.ts';
export {
  aclFilterFault,
  aclFilterSchema,
  filtersOverlap,
  type Grants,
  grantsSchema,
  mergeGrants,
  NO_GRANTS,
  validGrants,
} from './grants.ts';
export { issuedPassword, issueOf } from './issued-passwords.ts';
export { type Authority, hasIssuerLeft, type Issuer, issuerOf, issuerSchema, isVoid, tokenIdOf } from './issuer.ts';
export { isLinkTokenValid, issueLinkToken, LOGIN_LINK_LIMIT } from './login-link.ts';
export { LoginThrottle } from './login-throttle.ts';
export { parseMosquittoHash } from './mosquitto-hash.ts';
export {
  derivedPassword,
  equalSecrets,
  generatePassword,
  hashPassword,
  unmatchableHash,
  validPassword,
  verifyPassword,
} from './passwords.ts';
export {
  assertGranted,
  mayRead,
  notGranted,
  prefixOf,
  type UserAcl,
  userAclSchema,
  validPrefixes,
} from './prefixes.ts';
export { loginPassword, withVersion } from './process-login.ts';
export { isReleasePassword, releaseIssueOf, releasePassword } from './release-passwords.ts';
export { mergeRecords, tookEffect } from './revocations.ts';
export {
  admitsScope,
  type Scope,
  type ScopeFacts,
  type ScopeRule,
  type Sees,
  sameAccess,
  scopeFactsSchema,
  scopeSchema,
  scopeText,
  seesSite,
  visibility,
} from './scope.ts';
export { FACTS_ACCOUNT, type ScopeView, scopeViewOf } from './scope-view.ts';
export { mergeSessions, type SessionEntry, sessionListSchema } from './session-list.ts';
export {
  createSigningKey,
  isSignedBy,
  loadOrCreateSigningKey,
  type SigningKey,
  signingKeyOfSeed,
  siteRootKey,
} from './signing-key.ts';
export {
  allSiteKeys,
  isInGrace,
  keyIdOf,
  type PreviousSiteKey,
  previousSiteKeysSchema,
  type SiteKeyRing,
} from './site-keys.ts';
export { decryptSecret, encryptSecret, SECRET_PURPOSES } from './site-secrets.ts';
export { URL_TOKEN_ID_LENGTH, urlToken, urlTokenId } from './url-tokens.ts';
export { viewerClientId, viewerOf } from './viewer.ts';
