export { WriteLane } from './lane.ts';
