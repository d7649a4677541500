export { announceAddress, gatewayAddresses, keepAddressesAnnounced, reachableUrls } from './addresses.ts';
export { Artifacts } from './artifacts.ts';
export { type Artifact, planPublish } from './catalogue.ts';
export { artifactsConfigSchema } from './config.ts';
