export { createFederation, type FederationConfig, type FederationOptions, type LinkFederation } from './federation.ts';
export type { LinkLimits } from './limits.ts';
export type { LinkPeer } from './link.ts';
export { TopicGate } from './link-filters.ts';
export type { BatchSource, Cluster, FederatedMessage, FederationPort, RetainedEntry } from './port.ts';
export { AgeMarks, messagesAt } from './stream/index.ts';
export { type LinkAddress, linkAddressSchema, linkTlsSchema } from './transport/index.ts';
export { DATAGRAM_BYTES_MAX } from './wire/index.ts';
