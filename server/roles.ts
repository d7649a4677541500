export const ROLES = ['broker', 'gateway', 'store', 'console'] as const;
export type Role = (typeof ROLES)[number];
