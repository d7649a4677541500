export { DiskWatch } from './disk-watch.ts';
export { ExpiryCount } from './expiry-count.ts';
export { Notifier } from './notifier.ts';
export { Survey } from './survey.ts';
export { SuspectCheck } from './suspect-check.ts';
export { CHECK_MS } from './tracker.ts';
