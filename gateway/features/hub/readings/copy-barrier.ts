import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import type { SharedState } from '../../../cluster/crdt/index.ts';
import type { CopyQueue } from './copy-queue.ts';

export interface BarrierOptions {
  id: string;
  shared: Pick<SharedState, 'state' | 'write'>;
  queue: Pick<CopyQueue, 'drained'> | undefined;
  peers(): string[];
  isUp(peer: string): boolean;
  clock: Clock;
  signal: AbortSignal;
}

const COLLECTION = 'hub-copies';
const [POLL_MS, TIMEOUT_MS] = [200, 60_000];

/**
 * Returns a function that waits until every hub node has delivered its queued readings to the extra outputs. The waiting node increments
 * its counter in the shared state, and each other node acknowledges by writing the same number once its own queue has drained. A node
 * without a queue has no counter, and is not waited for.
 */
export function copyBarrier({ id, shared, queue, peers, isUp, clock, signal }: BarrierOptions): () => Promise<void> {
  const place = (asker: string, node: string) => ({ collection: COLLECTION, key: asker, leaf: `=${node}` });
  const read = (asker: string, node = asker) => shared.state.leaf(place(asker, node))?.value as number | undefined;
  if (Boolean(queue) !== Boolean(read(id))) shared.write(place(id, id), queue && 1);

  async function respond(asker: string): Promise<void> {
    const number = read(asker) ?? 0;
    await queue?.drained();
    if (number > (read(asker, id) ?? 0)) shared.write(place(asker, id), number);
  }
  const stop = shared.state.onChange(({ collection, key, leaf }) => {
    // Node `key` asks this node to confirm that its queue has drained. Errors are ignored: that node times out, and asks again when the
    // connected site retries its request.
    if (collection === COLLECTION && key !== id && leaf === `=${key}`) respond(key).catch(() => {});
  });
  signal.addEventListener('abort', stop);

  return async () => {
    await queue?.drained();
    const others = peers().filter((peer) => peer !== id && read(peer));
    if (queue === undefined || others.length === 0) return;
    const number = 1 + Math.max(...[id, ...others].map((node) => read(id, node) ?? 0));
    shared.write(place(id, id), number);
    const endMs = clock.monotonicMs() + TIMEOUT_MS;
    for (const peer of others) {
      while ((read(id, peer) ?? 0) < number) {
        if (!isUp(peer) || signal.aborted || clock.monotonicMs() >= endMs)
          throw new LatticeError('STORE_UNREACHABLE', `${peer} may still hold readings for the extra outputs.`);
        await delay(clock, POLL_MS, signal);
      }
    }
  };
}
