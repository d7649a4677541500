export { announceAddress, gatewayAddresses, keepAddressesAnnounced, reachableUrl, reachableUrls } from './addresses.ts';
export { Artifacts, type ArtifactsOptions, type CopiesReport } from './artifacts.ts';
export { type Artifact, Catalogue, planPublish } from './catalogue.ts';
export { type ArtifactsConfig, artifactsConfigSchema } from './config.ts';
