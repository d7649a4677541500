export { type ClockCarrier, clockCarrier, type TimeTopics } from './carriers.ts';
export { isSealed } from './sealed.ts';
