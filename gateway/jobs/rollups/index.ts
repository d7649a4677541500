export { spansSchema } from './book.ts';
export { keepMsOf, retentionConfigSchema } from './config.ts';
export { recomputeRollups } from './recompute.ts';
export { TouchReporter } from './reporter.ts';
export { retentionJob } from './retention-job.ts';
export { rollupJob } from './rollup-job.ts';
export { TouchedMinutes } from './touched.ts';
