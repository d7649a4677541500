import type { DeviceEntry } from '../devices/registry/index.ts';
import type { IsDeleted } from './latest.ts';
import type { Move, Replacement } from './log.ts';

/** A change to a device or its history. Any of them may come twice. */
export type EditEvent =
  /** A rename or merge, on the leader. It is retried until every feature has succeeded. */
  | { kind: 'move'; move: Move }
  /** On a hub: a rename or merge of a connected site's device. It is retried like `move`. */
  | { kind: 'siteMove'; site: string; from: string; to: string }
  /** Emitted on every gateway when it learns of a rename or merge, so that features can update their in-memory state. */
  | { kind: 'moveSeen'; move: Move }
  /** A merge: first on the gateway that begins it, then on the leader, which retries it until it succeeds and only then emits `move`. */
  | { kind: 'replace'; move: Move; replacement: Replacement }
  /** On the leader, after `move`: the last chance to command a replaced device, whose login is about to be revoked. */
  | { kind: 'retire'; ownName: string }
  /** A device was removed. Emitted on the gateway that ingests the device, and not retried. */
  | { kind: 'remove'; site: string; device: string }
  /** A third-party device that this gateway ingested was evicted, removed or renamed, so features can drop its in-memory state. */
  | { kind: 'forget'; site: string; device: string }
  /** Readings were deleted. Emitted on every gateway for each selected device; `entry` has the device's remaining latest values. */
  | { kind: 'delete'; entry: DeviceEntry; isDeleted: IsDeleted }
  /** A deletion, rename or merge was applied to the stored readings of `devices` (names or patterns). Emitted on every gateway. */
  | { kind: 'history'; devices: readonly string[] }
  /** On the gateway that has imported a file. */
  | { kind: 'import' };
