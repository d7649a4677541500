export { RollupChecker } from './checker.ts';
