export { networkSchema } from './conditions.ts';
export { Lane, type Line } from './delay-queue.ts';
export { Network } from './network.ts';
