export { planWaves, shuffled } from './plan-waves.ts';
export { allHeld, FIRST_PROGRESS, halted, resumed, standings, watched, waveOf, waveTold } from './step.ts';
export { type Outcome, type Plan, type Progress, planSchema, progressSchema, type Standing } from './types.ts';
