export { FeedOrigin } from './origin.ts';
export { FeedRecorder } from './recorder.ts';
export { FeedRelay } from './relay.ts';
