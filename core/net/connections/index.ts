export { Strangers } from './strangers.ts';
