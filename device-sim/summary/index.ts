export { ArrivalCheck } from './arrival-check.ts';
export { budgetsSchema, exceededBudgets } from './budgets.ts';
export { FleetStats, type StatsSnapshot, type Summary } from './fleet-stats.ts';
export { fillMetrics } from './metrics.ts';
export type { Counted } from './reading-counts.ts';
export { progressLine, summaryText } from './text.ts';
