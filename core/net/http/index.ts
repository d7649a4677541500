export { limitBodyNesting } from './body-nesting.ts';
export { isForwarded, isLocalRequest } from './forwarded.ts';
export { addCounter, addGauge, fillHlcMetrics, metricsNamed, metricsPage } from './metrics-page.ts';
export { isExposed, needsTls, type Peer } from './plaintext.ts';
export { announceProtocol } from './protocol.ts';
export { limitBodies, quotasOf } from './quotas.ts';
export { letReadersIn } from './readers.ts';
export { isTrustedProxy, PROXIES_ACCOUNT } from './trusted-proxies.ts';
