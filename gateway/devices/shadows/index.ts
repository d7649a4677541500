export { SHADOWS } from './records.ts';
export { shadowStatusOf } from './requests.ts';
export { ShadowService } from './service.ts';
export type { Shadows } from './shadows.ts';
