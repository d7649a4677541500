export { chartMeans } from './chart.ts';
export { exportMeans } from './export.ts';
