import type { Operation } from '../../../cluster/coordination/index.ts';
import { put } from '../../notifications/index.ts';
import { type AwayRecord, awayKey } from '../state/records.ts';

/** The time that a user has to switch a device off after marking it as away (out of use, so that its silence is expected). */
const SWITCH_OFF_MS = 86_400_000;
const REMOVED_MS = 366 * 86_400_000;
const PER_COMMIT = 100;

/** The KV writes that update the away records. A record is deleted when its device reports again, so monitoring resumes automatically. */
export function awayChanges(
  away: ReadonlyMap<string, AwayRecord>,
  seen: ReadonlyMap<string, number>,
  isOff: (device: string) => boolean,
  nowMs: number,
): Operation[] {
  const changes = [...away].flatMap(([device, record]): Operation[] => {
    const [key, seenMs] = [awayKey(device), seen.get(device)];
    // A device missing from `seen` was removed or is in the middle of a rename, so its record is deleted only once it is REMOVED_MS old.
    if (seenMs === undefined) return nowMs - record.sinceMs > REMOVED_MS ? [{ op: 'delete', range: { key } }] : [];
    // While the device is off, keeps `offMs` equal to its last-seen time. A clock step can shift that time, and the difference would
    // otherwise be mistaken below for a new reading.
    if (isOff(device)) return record.offMs === seenMs ? [] : [put(key, { ...record, offMs: seenMs })];
    const isBack = record.offMs ? Math.abs(seenMs - record.offMs) > 1_000 : seenMs - record.sinceMs > SWITCH_OFF_MS;
    // Also deletes an away record dated far in the future. A wrong clock wrote it, and it would keep the device marked as out of use.
    return isBack || record.sinceMs > nowMs + SWITCH_OFF_MS ? [{ op: 'delete', range: { key } }] : [];
  });
  return changes.slice(0, PER_COMMIT);
}
