import type { Boot } from '../../world/index.ts';
import type { LockWatch } from '../lock-watch.ts';
import type { Stored, Wire } from '../types.ts';

/** Whether the resource admits an operation's token, given the highest token that it has seen. */
export type Admission = (token: number, highest: number) => boolean;

export const fencing: Admission = (token, highest) => token >= highest;

/** The resource behind the lock, which admits operations by fencing token. It never forgets the highest token. */
export function resourceProgram(locks: LockWatch, admits: Admission): Boot<Wire, Stored> {
  let highest = 0;
  return (machine) => ({
    onEvent(event) {
      if (event.type !== 'message' || event.message.kind !== 'operation') return;
      const { token, call } = event.message;
      const isAdmitted = admits(token, highest);
      highest = Math.max(highest, token);
      machine.trace(() => `${isAdmitted ? 'admits' : 'refuses'} token ${token} of ${event.from}`);
      if (isAdmitted) locks.admits(token);
      else locks.refuses();
      machine.send(event.from, { kind: 'operationDone', call, isAdmitted });
    },
  });
}
