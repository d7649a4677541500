import type { ShareTarget } from './batch.ts';
import type { Delivery, Message } from './message.ts';
import type { Session } from './session.ts';

/** The effects of applying a record, for the message router. */
export interface Applied {
  /** Sessions that got a message of QoS 1 or 2. */
  woken: Session[];
  /** QoS 0 deliveries to persistent sessions. They are not queued for offline ones. */
  volatile: { session: Session; message: Message; topic: string; share?: string }[];
  /** Messages still to be routed to clean sessions, in order. */
  messages: Message[];
  /** Messages for local share members that have no persistent session. */
  shared: { message: Message; target: ShareTarget }[];
  /** Migrated deliveries that were in flight at the previous broker. */
  resumed: { session: Session; deliveries: Delivery[] } | undefined;
  /** Whether the record took effect; false for another broker's batch that is out of order, or a stale retained message. */
  taken: boolean;
  dropped: number;
}

export function nothingApplied(): Applied {
  return { woken: [], volatile: [], messages: [], shared: [], resumed: undefined, taken: true, dropped: 0 };
}

/**
 * Whether `part` (a session or will) already includes the record at `position`. A checkpoint is written while the state changes,
 * so its parts can be ahead of the replay.
 */
export function isApplied(position: number, part: { appliedPosition: number } | undefined): boolean {
  return part !== undefined && position <= part.appliedPosition;
}
