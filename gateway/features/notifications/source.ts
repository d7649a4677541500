import type { Scope } from '../../../core/auth/index.ts';
import type { AlertNotification } from '../../../core/protocol/index.ts';
import type { Worded } from './channels/index.ts';
import type { Notification } from './facts.ts';
import type { EventRecord } from './records.ts';

/** What notifications need to know about the alerts behind their events. */
export interface Source {
  /** Whether one of the alerts that a notification reported is still firing. */
  isFiring(sent: AlertNotification): boolean;
  /** Whether one of them is also neither acknowledged nor silenced. */
  isUnanswered(sent: AlertNotification): boolean;
  /** Returns a function that lists the devices within a scope, or undefined if that is not known yet. Each delivery checks again. */
  coverage(sent: Notification, devices: string[]): (scope: Scope) => string[] | undefined;
  /** `staff` is given for a contact that is limited to its user's permissions. */
  viewOf(staff?: { scope?: Scope | undefined }): Promise<View>;
}

/** The events as one recipient may see them at present. */
export interface View {
  /** Undefined if the event has nothing for the recipient. Throws a DeliveryError. */
  partOf(event: EventRecord): Part | undefined;
  /** One message for parts of the same `kind`, or of the same outage. */
  messageOf(parts: [Part, ...Part[]]): Worded;
}

export interface Part {
  event: EventRecord;
  notification: Notification;
  /** All the recipient's devices in the event, by their present names. */
  devices: string[];
  /** Set if the part may be collected with others. Parts of one kind can share a message. */
  kind?: string;
  /** Set for such a part if it is a reminder of alerts that have since ended or been acknowledged. */
  isOutdated?: boolean;
  /** For each location of such a part: whether any of the recipient's devices there is in alarm, and whether one outside the part is. */
  locations?: Map<string, { isFiring: boolean; hasOthers: boolean }>;
}
