export { type TrackerConfig, trackerConfig } from './config.ts';
export { Inflights } from './inflights.ts';
export { Progress, type ProgressMap } from './progress.ts';
export { type Members, ProgressTracker } from './progress-tracker.ts';
