export { chartMeans } from './chart.ts';
export { exportMeans } from './export.ts';
export { holdsOf } from './holds.ts';
export { limitTotals } from './limits.ts';
export { timelineOf } from './timeline.ts';
