import './no-number-cache.ts';

export { acknowledgeWhenDurable, type DurableAckOptions } from './durable-acks.ts';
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
export { type PublishReaderOptions, readPublishes } from './publish-reader.ts';
