export { Chart } from './chart.tsx';
export { boundsOf, type TimeRange, useHistories } from './history.ts';
export { MetricChart } from './metric-chart.tsx';
export { HistoryWarnings } from './warnings.tsx';
