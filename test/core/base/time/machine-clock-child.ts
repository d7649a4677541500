/** Responds to each message with this thread's or process's monotonic time. */
import { parentPort } from 'node:worker_threads';
import { systemClock } from '../../../../core/base/time/index.ts';

parentPort?.on('message', () => parentPort?.postMessage(systemClock.monotonicMs()));
process.on('message', () => process.send?.(systemClock.monotonicMs()));
