export { mayPublish, maySubscribe, TOPIC_BYTES_MAX, topicFault } from './acl.ts';
export { connackCodeOf, Gatekeeper, type Login } from './client-authenticator.ts';
export { followRetainedAccounts } from './retained-accounts.ts';
