export { exportMeans } from './export.ts';
export { limitTotals } from './limits.ts';
export { eachStretch } from './stretches.ts';
