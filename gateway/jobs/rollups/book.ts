import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import type { FencingToken } from '../../../core/protocol/index.ts';
import { type Span, union } from '../../../core/time/index.ts';
import { type CallOptions, type Coordinator, fencedTransaction, isHolder } from '../../cluster/coordination/index.ts';
import type { LevelName } from './levels.ts';

/*
 * What has to be rolled up, as the gateways agree on it. Each gateway has a key to which it adds the times of what it has stored; the leader
 * moves them into the one key of what is pending, and takes out of that what it has done. A gateway tells of a reading after the store has it,
 * and the leader asks the store after it has taken over what was told, so nothing can come between the two unseen.
 */
const TOUCHED_PREFIX = 'lattice/rollups/touched/';
const PENDING_KEY = 'lattice/rollups/pending';

type Group = Pick<Coordinator, 'get' | 'range' | 'transaction'>;

export const spansSchema = z.array(z.tuple([z.number(), z.number()]));
const pendingSchema = z.object({ '1m': spansSchema, '1h': spansSchema });

/** The times of which a level is not as the readings are. */
export type Pending = Record<LevelName, Span[]>;

/** Adds to what a gateway has told. Rejects as the group does; telling it again does no harm. */
export async function addTouched(
  group: Group,
  gateway: string,
  spans: readonly Span[],
  options: CallOptions,
): Promise<void> {
  const key = `${TOUCHED_PREFIX}${gateway}`;
  for (;;) {
    const found = await group.get(key, options);
    const value = JSON.stringify(
      union(found === undefined ? [] : (tryParseJson(found.value, spansSchema) ?? []), spans),
    );
    const { succeeded } = await group.transaction(
      {
        compare: [{ key, target: 'modRevision', op: '=', value: found?.modRevision ?? 0 }],
        success: [{ op: 'put', key, value }],
        failure: [],
      },
      options,
    );
    if (succeeded) return;
  }
}

/** What is pending; undefined when nothing ever was, or nothing that this version can read. */
export async function readPending(group: Group, options: CallOptions): Promise<Pending | undefined> {
  const found = await group.get(PENDING_KEY, options);
  return found && tryParseJson(found.value, pendingSchema);
}

/** Rejects with FENCED when there is a later leader. */
export async function savePending(
  group: Group,
  fence: FencingToken,
  pending: Pending,
  options: CallOptions,
): Promise<void> {
  await fencedTransaction(group, fence, [putPending(pending)], options);
}

/** Takes over what the gateways have told since the last time. Rejects with FENCED. */
export async function takeTouched(
  group: Group,
  fence: FencingToken,
  pending: Pending,
  options: CallOptions,
): Promise<Pending> {
  for (;;) {
    const { keyValues } = await group.range({ prefix: TOUCHED_PREFIX }, options);
    if (keyValues.length === 0) return pending;
    const touched = keyValues.flatMap(({ value }) => tryParseJson(value, spansSchema) ?? []);
    const next = { ...pending, '1m': union(pending['1m'], touched) };
    const { succeeded } = await group.transaction(
      {
        compare: [
          isHolder(fence),
          ...keyValues.map(({ key, modRevision }) => {
            return { key, target: 'modRevision', op: '=', value: modRevision } as const;
          }),
        ],
        success: [putPending(next), ...keyValues.map(({ key }) => ({ op: 'delete', range: { key } }) as const)],
        failure: [],
      },
      options,
    );
    if (succeeded) return next;
    // Either a gateway has told more in between, or there is a later leader: then this rejects.
    await fencedTransaction(group, fence, [], options);
  }
}

const putPending = (pending: Pending) => ({ op: 'put', key: PENDING_KEY, value: JSON.stringify(pending) }) as const;
