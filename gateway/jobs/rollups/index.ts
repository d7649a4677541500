export { spansSchema } from './book.ts';
export { keepMsOf, retentionConfigSchema } from './config.ts';
export { recomputeRollups } from './recompute.ts';
export { TouchReporter } from './reporter.ts';
export { StoreMaintenance } from './store-maintenance.ts';
export { TouchedMinutes } from './touched.ts';
