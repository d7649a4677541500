export { ANONYMOUS, isReserved } from './acl.ts';
export { announcerTest } from './announcers.ts';
export { ClientAuthenticator, connackCodeOf, type Login } from './client-authenticator.ts';
export { type ClientCertificate, clientCertificateReader } from './client-certificate.ts';
export { type AccessPolicy, mayPublish, maySubscribe, Permissions, permissionsOf } from './permissions.ts';
export { followRetainedAccounts } from './retained-accounts.ts';
export { forbiddenShares, restrictStoredSessions, storedPermissions } from './stored-sessions.ts';
export { TOPIC_BYTES_MAX, topicFault } from './topic-limit.ts';
