export { clockConfigSchema } from './config.ts';
export type { TimeTopics } from './messages/index.ts';
export { ClockService, type MeshReading } from './service.ts';
