import { tryParseJson } from '../../core/bytes/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { type DeviceLabel, type DeviceLabels, deviceLabelSchema } from '../../core/protocol/index.ts';
import { type Act, type AuditLogOptions, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';

/** The KV key prefix for device labels, with one key for each device of the site. */
export const LABELS_PREFIX = 'lattice/labels/devices/';
/** The exclusive end of the LABELS_PREFIX key range: '0' follows '/' in ASCII. */
const END = 'lattice/labels/devices0';
/** Written with each change, so that a poll needs to read only this key. */
const CHANGED_KEY = 'lattice/labels/changed';
const PAGE_KEYS = 1_000;
const ATTEMPTS_MAX = 5;

/** Returns all labels, or only the revision if it is still `knownRevision`. Rejects with the KV store's errors. */
export async function readLabels(
  group: Pick<Coordinator, 'get' | 'range'>,
  knownRevision?: number,
): Promise<DeviceLabels> {
  const revision = (await group.get(CHANGED_KEY))?.modRevision ?? 0;
  if (revision === knownRevision) return { revision };
  const labels: [string, DeviceLabel][] = [];
  for (let from = LABELS_PREFIX; ; ) {
    const { keyValues, hasMore } = await group.range({ from, to: END }, { limit: PAGE_KEYS });
    for (const { key, value } of keyValues) labels.push([key.slice(LABELS_PREFIX.length), labelIn(value)]);
    if (!hasMore) return { revision, labels };
    from = `${keyValues.at(-1)?.key}\0`;
  }
}

/** Merges a change into a device's label and location, in one transaction with its audit entry. */
export async function changeLabel(
  log: AuditLogOptions,
  device: string,
  change: DeviceLabel,
  { act, details }: Act,
): Promise<DeviceLabel> {
  const key = LABELS_PREFIX + device;
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const before = await log.group.get(key);
    const { label, location } = { ...labelIn(before?.value), ...change };
    const after = { ...(label && { label }), ...(location && { location }) };
    const { succeeded } = await auditedTransaction(
      log,
      { act, details: { ...details, device, ...after } },
      {
        compare: [{ key, target: 'version', op: '=', value: before?.version ?? 0 }],
        operations: [
          label || location ? { op: 'put', key, value: JSON.stringify(after) } : { op: 'delete', range: { key } },
          { op: 'put', key: CHANGED_KEY, value: device },
        ],
      },
    );
    if (succeeded) return after;
  }
  throw new LatticeError('COORDINATION_REJECTED', `Others are changing the label of ${device}; try again.`);
}

/** Moves a label and location to another device. In a merge, that device keeps its own. Idempotent. */
export async function moveLabel(
  log: AuditLogOptions,
  { kind, from, to }: { kind: 'rename' | 'merge'; from: string; to: string },
  details: Act['details'],
): Promise<void> {
  const [source, target] = await Promise.all([from, to].map((device) => log.group.get(LABELS_PREFIX + device)));
  if (source === undefined) return;
  const moved = { ...labelIn(source.value), ...(kind === 'merge' && labelIn(target?.value)) };
  await changeLabel(log, to, moved, { act: 'device.set', details });
  await changeLabel(log, from, { label: '', location: '' }, { act: 'device.set', details });
}

export function labelIn(value = '{}'): DeviceLabel {
  return tryParseJson(value, deviceLabelSchema) ?? {};
}
