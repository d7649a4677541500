export { HotPath } from './hot-path.ts';
