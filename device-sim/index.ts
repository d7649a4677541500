export { type DryReading, dryRun } from './dry-run.ts';
export { createFleet, type Fleet, type FleetDeps } from './fleet.ts';
export { deviceIds } from './fleet-shape.ts';
export type { HistoryBatch } from './history.ts';
export { runSim } from './main.ts';
export type { RunSimOptions } from './run/options.ts';
export { loadScenario, parseScenario, type Scenario, type ScenarioInput, scenarioSchema } from './scenario.ts';
export { type Summary, summaryText } from './summary/index.ts';
export { type ScoreOptions, scoreFiles, type Truth } from './truth/index.ts';
