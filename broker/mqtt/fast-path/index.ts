export { HotPath } from './fast-path.ts';
