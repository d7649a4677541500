export { durationMsOf } from '../../input.ts';
