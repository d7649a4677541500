export { WriteFastPath } from './write-fast-path.ts';
