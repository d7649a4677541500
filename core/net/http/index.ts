export { limitBodyNesting } from './body-nesting.ts';
export { addCounter, addGauge, type MetricsPage, metricsPage } from './metrics-page.ts';
export { letReadersIn } from './readers.ts';
