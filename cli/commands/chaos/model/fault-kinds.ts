export const MODEL_FAULTS = ['kill', 'outage', 'freeze', 'clock', 'join', 'wipe', 'remove', 'restore'] as const;
export type ModelFault = (typeof MODEL_FAULTS)[number];
