export { DaySummaries, daysPath } from './summaries.ts';
