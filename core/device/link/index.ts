export { brokerClient } from './broker-client.ts';
export { connectError, isTurnedAway } from './connect-error.ts';
export { ConnectGate } from './connect-gate.ts';
export {
  DeviceLink,
  type DeviceLinkEvents,
  type DeviceLinkOptions,
  type ForeignTopics,
  type Link,
} from './device-link.ts';
export { DeviceLogin, type SavedLogin, savedLoginSchema } from './device-login.ts';
export { KnownNodes } from './known-nodes.ts';
export { type ConnectionEnd, Roaming, type RoamingOptions } from './roaming.ts';
export { answerSecrets, fetchSecrets, SECRETS_WAIT_MS, type Secrets, SecretsClient, savedSecrets } from './secrets.ts';
export { type Refusal, SHADOW_HEARD, ShadowClient } from './shadow-client.ts';
