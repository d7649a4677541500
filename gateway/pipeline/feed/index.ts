export { FeedClient } from './client.ts';
export { FeedConsumer } from './consumer.ts';
