export { networkSchema } from './conditions.ts';
export { DelayQueue, type Line } from './delay-queue.ts';
export { Network } from './network.ts';
