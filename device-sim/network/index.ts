export { networkSchema } from './conditions.ts';
export { Lane, type Line } from './lane.ts';
export { Network } from './network.ts';
