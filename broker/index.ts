export { type Broker, createBroker } from './broker.ts';
export { brokerConfigSchema } from './config/config.ts';
export { runBroker, startBroker } from './main.ts';
export type { BrokerDeps } from './wiring/broker-data.ts';
