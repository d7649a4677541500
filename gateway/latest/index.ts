export { type Beat, Election, isOutranked, READY_MS, SILENCE_MS } from './election.ts';
export { LatestFeed } from './feed.ts';
export { storedHistory, windowTraits } from './site-windows.ts';
export type { Delivery, Interest, Policy, Reading, RulesState, Subscriber, Values } from './subscriber.ts';
export { CACHED_DEVICES_MAX, type Subscription } from './subscription.ts';
export type { Waiting } from './waiting.ts';
