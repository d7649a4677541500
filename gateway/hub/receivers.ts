import type { ReceiverFactory } from './receiver.ts';

/** The receivers start in this order, and stop in reverse. */
export const RECEIVERS: readonly ReceiverFactory[] = [];
