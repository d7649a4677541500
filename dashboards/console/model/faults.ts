/** The faults that the demo offers, with their buttons' labels. */
export const FAULT_LABELS = {
  leader: 'Kill the leader',
  broker: 'Kill a broker',
  store: 'Stop the store',
  partition: 'Cut a gateway off',
  clock: 'Skew a clock',
} as const;
export type FaultName = keyof typeof FAULT_LABELS;
export const FAULT_NAMES = Object.keys(FAULT_LABELS) as FaultName[];
export const FAULTS_PATH = '/api/demo/fault';
/** The environment variable by which the demo's supervisor offers faults to its console. */
export const FAULTS_VARIABLE = 'LATTICE_DEMO_FAULTS';

/** The fault in progress, or else the last one. */
export interface FaultRun {
  fault?: FaultName;
  isRunning: boolean;
  /** `node` names the parts that were observed, and is absent for the demo's own actions. */
  events: { atMs: number; node?: string; text: string }[];
  result?: { acknowledged: number; lost: number } | { uncounted: string };
}
