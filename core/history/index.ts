export { ALL_TIME, matchesPattern, type Selection, type TimeRange, timeRangeOf } from './selection.ts';
