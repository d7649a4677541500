export { Chart, type Line } from './chart.tsx';
export { type Series, type TimeRange, useHistories } from './history.ts';
export { MetricChart } from './metric-chart.tsx';
