import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { Coordinator } from '../../../core/coordination/types.ts';
import type { KeyValue } from '../../../core/protocol/kv-store.ts';
import { HEAD_KEY, LOSSES_PREFIX } from './keys.ts';

/**
 * A KV entry that records that the newest audit entries were lost, as in a restore. The hash chain cannot show a missing tail. Without
 * `untilMs`, the lost period lasts until the next audit entry.
 */
export function lossMark(state: readonly KeyValue[], untilMs = 0): KeyValue[] {
  const head = state.find(({ key }) => key === HEAD_KEY);
  const sequence = tryParseJson<{ sequence: number }>(head?.value ?? 'null')?.sequence;
  return head ? [{ ...head, key: `${LOSSES_PREFIX}${sequence}/${untilMs}`, value: '' }] : [];
}

/** Records lost audit entries after etcd or ZooKeeper was rolled back, unless the audit log was appended to after `revision`. */
export async function markRollback(engine: Coordinator, revision: number, nowMs: number): Promise<void> {
  const { keyValues } = await engine.range({ key: HEAD_KEY });
  for (const { key, modRevision } of lossMark(keyValues, nowMs)) if (modRevision <= revision) await engine.put(key, '');
}

/**
 * For each period of lost audit entries, maps the sequence number of the last entry before it to the time at which the period ended. A time
 * of 0 means that the period lasted until the next entry.
 */
export async function lossesOf(group: Pick<Coordinator, 'range'>): Promise<Map<number, number>> {
  const { keyValues } = await group.range({ prefix: LOSSES_PREFIX });
  return new Map(keyValues.map(({ key }) => key.split('/').slice(-2).map(Number) as [number, number]));
}
