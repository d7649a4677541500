import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { type Span, union } from '../../../core/base/time/index.ts';
import type { FencingToken } from '../../../core/protocol/index.ts';
import { type CallOptions, type Coordinator, fencedTransaction, isHolder } from '../../cluster/coordination/index.ts';
import type { LevelName } from './levels.ts';

/*
 * The replicated backlog of time spans to roll up. Each gateway adds the spans that it has stored to its own key. The leader
 * moves them to a single pending key and removes them when done. A gateway reports a reading only after the TSDB has it, and the
 * leader queries the TSDB only after taking over the report, so no reading is missed.
 */
const TOUCHED_PREFIX = 'lattice/rollups/touched/';
const PENDING_KEY = 'lattice/rollups/pending';

type Group = Pick<Coordinator, 'get' | 'range' | 'transaction'>;

export const spansSchema = z.array(z.tuple([z.number(), z.number()]));
const pendingSchema = z.object({ '1m': spansSchema, '1h': spansSchema });

/** For each rollup level (minutes, hours), the time spans whose rollups are out of date. */
export type Pending = Record<LevelName, Span[]>;

/** Adds time spans with new readings to the gateway's rollup backlog key. Idempotent; rejects with the coordinator's errors. */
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

/** Reads the leader's backlog of time spans to roll up; undefined if there is no record yet, or it is damaged. */
export async function readPending(group: Group, options: CallOptions): Promise<Pending | undefined> {
  const found = await group.get(PENDING_KEY, options);
  return found && tryParseJson(found.value, pendingSchema);
}

/** Saves the leader's backlog of time spans to roll up. Rejects with FENCED if there is a newer leader. */
export async function savePending(
  group: Group,
  fence: FencingToken,
  pending: Pending,
  options: CallOptions,
): Promise<void> {
  await fencedTransaction(group, fence, [putPending(pending)], options);
}

/** Moves the time spans that gateways have reported into the leader's rollup backlog. Rejects with FENCED if there is a newer leader. */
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
    // This empty transaction rejects if there is a newer leader. Otherwise a gateway reported more spans meanwhile, so retry.
    await fencedTransaction(group, fence, [], options);
  }
}

const putPending = (pending: Pending) => ({ op: 'put', key: PENDING_KEY, value: JSON.stringify(pending) }) as const;
