export { FeedClient } from './client.ts';
export { FeedConsumer } from './consumer.ts';
export { SlowRules } from './slow-lane.ts';
