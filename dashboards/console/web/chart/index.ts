export { Bands } from './bands.tsx';
export { BarPlot } from './bar-plot.tsx';
export { AMOUNT } from './bars.tsx';
export { Chart } from './chart.tsx';
export { boundsOf, reloadCharts, type TimeRange } from './history.ts';
export { DailyBars, MetricChart } from './metric-chart.tsx';
export { WithNotes } from './notes.tsx';
export type { SpikeDeletion } from './spike.ts';
export { Problems } from './warnings.tsx';
