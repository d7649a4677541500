export const SHOW_NAMES = ['federation', 'election', 'berkeley', 'partition', 'buffering', 'repair', 'commit'] as const;
export type ShowName = (typeof SHOW_NAMES)[number];
