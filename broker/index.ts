export type { BridgeState } from '../core/protocol/index.ts';
export { type Broker, type BrokerAddresses, createBroker } from './broker.ts';
export { type BrokerConfig, type BrokerLimits, brokerConfigSchema } from './config/config.ts';
export { runBroker, startBroker } from './main.ts';
export type { BrokerDeps } from './wiring/broker-data.ts';
