import type { DeviceSettings } from '../../core/protocol/index.ts';
import type { Act } from '../cluster/audit-log/index.ts';
import { Collection, type CollectionDeps } from '../collections/index.ts';
import { LABELS, labelChange, type WritesOfMove } from './device-labels.ts';

/** Keeps a transaction within etcd's limit of 128 operations, and its audit entry within 64 KiB. */
const TRANSACTION = { devicesMax: 100, operationsMax: 120, detailsBytesMax: 48_000 };

/**
 * Like `changeLabel`, for many devices. Devices that end up in one location share a transaction and an audit entry. The entry has `devices`
 * and `location`, as that of a renamed location does, and in `each` the details that `changeLabel` would have recorded for each device.
 */
export async function changeLabels(
  deps: CollectionDeps,
  changes: { device: string; change: DeviceSettings; location: string | undefined }[],
  { act, details }: Act,
  writesOfMove: WritesOfMove,
): Promise<void> {
  for (const left of Map.groupBy(changes, ({ location }) => location).values())
    while (left.length > 0) {
      const taken = await new Collection(LABELS, deps).transact(async (draft) => {
        const batch = left.slice(0, TRANSACTION.devicesMax);
        const known = await Promise.all(batch.map(({ device }) => draft.get(device)));
        const each: Act['details'][] = [];
        let [bytes, location] = [0, undefined as string | undefined];
        for (const [at, { device, change }] of batch.entries()) {
          const { after, entry, writes } = labelChange(device, known[at], change, writesOfMove);
          bytes += Buffer.byteLength(JSON.stringify([device, entry]));
          const operations = at + 1 + draft.writes.length + writes.length;
          const isFull = bytes > TRANSACTION.detailsBytesMax || operations > TRANSACTION.operationsMax;
          if (at > 0 && (isFull || after?.location !== location)) break;
          location = after?.location;
          draft.set(device, after);
          draft.writes.push(...writes);
          each.push(entry);
        }
        const devices = batch.slice(0, each.length).map(({ device }) => device);
        draft.act = { act, details: { ...details, devices, ...(location && { location }), each } };
        return each.length;
      });
      left.splice(0, taken);
    }
}
