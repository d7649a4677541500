export { mayPublish, maySubscribe, TOPIC_BYTES_MAX, topicFault } from './acl.ts';
export { ClientAuthenticator, connackCodeOf, type Login } from './client-authenticator.ts';
export { followRetainedAccounts } from './retained-accounts.ts';
