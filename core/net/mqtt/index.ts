export { acknowledgeWhenDurable, type DurableAckOptions } from './durable-acks.ts';
export { type PublishReaderOptions, readPublishes } from './publish-reader.ts';
