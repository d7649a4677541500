import { Readable } from 'node:stream';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { HEARTBEAT_MS, type WatchLine } from '../../../core/operations/coordination.ts';
import type { Coordinator, KeyRange, KeyValue } from '../../cluster/coordination/index.ts';
import { describeError } from '../errors.ts';

interface Wanted {
  range: KeyRange;
  fromRevision?: number;
  visible?: (entry: KeyValue) => KeyValue;
}

/** Values as NDJSON, pulled only as fast as the client reads. */
export function ndjson(values: AsyncIterable<unknown>): Readable {
  return Readable.from(lines(values), { objectMode: false });
}

async function* lines(values: AsyncIterable<unknown>): AsyncGenerator<string> {
  for await (const value of values) yield `${typeof value === 'string' ? value : JSON.stringify(value)}\n`;
}

/**
 * Streams a KV watch until the signal aborts. It ends with an error line if this gateway loses contact with the leader, since it
 * would then miss changes that another gateway may see.
 */
export async function* watchLines(
  coordinator: Coordinator,
  { range, fromRevision, visible = (entry) => entry }: Wanted,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<WatchLine> {
  const ended = new AbortController();
  const any = AbortSignal.any([signal, ended.signal]);
  try {
    // Finds the start revision with a linearizable read, so that the watch starts after every acknowledged change.
    const first = fromRevision ?? (await coordinator.range({ key: ' ' }, { signal: any })).revision + 1;
    const batches = coordinator.watch(range, { fromRevision: first, signal: any })[Symbol.asyncIterator]();
    yield { type: 'watching', fromRevision: first };
    let next = batches.next();
    // Avoids an unhandled rejection while the consumer is slow.
    next.catch(() => {});
    while (!signal.aborted) {
      const tick = new AbortController();
      const late = delay(clock, HEARTBEAT_MS, AbortSignal.any([any, tick.signal])).then(() => undefined);
      const taken = await Promise.race([next, late]).finally(() => tick.abort());
      if (signal.aborted) return;
      if (taken === undefined) {
        await checkLed(coordinator);
        yield { type: 'heartbeat' };
        continue;
      }
      if (taken.done) return;
      const events = taken.value.events.map((event) => ({
        ...event,
        ...(event.type === 'put' && { keyValue: visible(event.keyValue) }),
        ...(event.previous && { previous: visible(event.previous) }),
      }));
      yield { type: 'batch', ...taken.value, events };
      next = batches.next();
      next.catch(() => {});
    }
  } catch (error) {
    if (!signal.aborted) yield { type: 'error', ...describeError(error) };
  } finally {
    ended.abort();
  }
}

async function checkLed(coordinator: Coordinator): Promise<void> {
  // An external engine need not name its leader; its status rejects if there is none.
  const { driver, leader } = await coordinator.status();
  if (driver === 'raft' && leader === undefined)
    throw new LatticeError('COORDINATION_UNAVAILABLE', 'This gateway has no known leader.');
}
