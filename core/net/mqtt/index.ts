export { BrokerConnector, type BrokerConnectorOptions, type FailoverConnection } from './connector.ts';
export {
  type AcceptInProcess,
  type BrokerChannel,
  connectBroker,
  type LocalFeed,
  localFeedOf,
  openBrokerChannel,
  routeInProcess,
  routeOverChannel,
} from './in-process.ts';
export { coarseKeepalive } from './keepalive-timer.ts';
export { readPublishes } from './publish-reader.ts';
