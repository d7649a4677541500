export { HttpInput } from './http-input.ts';
export type { UploadsOptions } from './uploads.ts';
