import { deletionsReceiver } from './deletions/deletions.ts';
import { historyReceivers } from './history/receiver.ts';
import { readingsReceivers } from './readings/receiver.ts';
import type { ReceiverFactory } from './receiver.ts';
import { recordsReceiver } from './records/receiver.ts';
import { StateReceiver } from './state.ts';

/** The receivers start in this order, and stop in reverse. */
export const RECEIVERS: readonly ReceiverFactory[] = [
  readingsReceivers,
  (site, context) => new StateReceiver(site, context),
  historyReceivers,
  recordsReceiver,
  deletionsReceiver,
];
