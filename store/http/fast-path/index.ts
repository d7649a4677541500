export { WriteLane } from './write-fast-path.ts';
