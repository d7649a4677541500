export { planWaves, shuffled } from './plan-waves.ts';
export {
  deviceStatuses,
  FIRST_PROGRESS,
  haltCompleted,
  halted,
  isOver,
  resumed,
  watched,
  waveNotified,
  waveOf,
} from './step.ts';
export { type DeviceStatus, type Outcome, type Plan, type Progress, planSchema, progressSchema } from './types.ts';
