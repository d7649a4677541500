export { type PollingOptions, PollingService } from './service.ts';
