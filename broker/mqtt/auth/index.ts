export { isAdmin, isReserved } from './acl.ts';
export { announcerTest } from './announcers.ts';
export { looksLikeBridge, separatedTopic } from './bridged-topics.ts';
export { ClientAuthenticator, connackCodeOf, WrongPasswordError } from './client-authenticator.ts';
export { type ClientCertificate, clientCertificateReader } from './client-certificate.ts';
export { type AccessPolicy, mayPublish, maySubscribe, Permissions, permissionsOf } from './permissions.ts';
export { followRetainedAccounts, type RetainedAccounts } from './retained-accounts.ts';
export { forbiddenShares, identityOf, restrictStoredSessions, storedPermissions } from './stored-sessions.ts';
export { TOPIC_BYTES_MAX, topicFault } from './topic-limit.ts';
