import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import { type CallOptions, type Coordinator, type KeyRange, type RecipeDeps, retrying } from '../coordination/index.ts';
import type { RollbackDetector } from './rollback-detector.ts';

const CHECK_INTERVAL_MS = 1_000;

const firstKey = (range: KeyRange): string =>
  'key' in range ? range.key : 'prefix' in range ? range.prefix : range.from;

/**
 * Wraps etcd or ZooKeeper so that callers never see its revision decrease, or mistake wiped data for a site without settings. If its data
 * is rolled back to an older state, every watch ends with REVISION_COMPACTED, which makes watchers reload.
 */
export function guardEngine(engine: Coordinator, detector: RollbackDetector, deps: RecipeDeps): Coordinator {
  const closed = new AbortController();
  const maintaining = (async (): Promise<void> => {
    while (!closed.signal.aborted) {
      // Errors can be ignored here, since callers run into the same ones and `status` reports them.
      await detector.maintain().catch(() => {});
      await delay(deps.clock, CHECK_INTERVAL_MS, closed.signal);
    }
  })();
  const verify = ({ timeoutMs, signal }: CallOptions = {}): Promise<void> =>
    detector.verify({ ...(timeoutMs && { timeoutMs }), ...(signal && { signal }) });
  const verified = <T>(options: CallOptions | undefined, call: () => Promise<T>): Promise<T> =>
    detector.isVerified ? call() : verify(options).then(call);
  const write = <T extends { revision: number }>(
    options: CallOptions | undefined,
    call: () => Promise<T>,
    keysOf: (result: T) => string[],
  ): Promise<T> =>
    verified(options, async () => {
      const seen = detector.revision;
      const result = await call();
      const keys = keysOf(result);
      if (result.revision < seen + Math.sign(keys.length))
        await verify(options).catch((cause: unknown) => {
          // Reports a timeout, since the write may have been applied. COORDINATION_UNAVAILABLE would promise that it was not.
          throw new LatticeError('COORDINATION_TIMEOUT', messageOf(cause), { cause });
        });
      await detector.observe(result.revision, keys);
      return result;
    });
  const range: Coordinator['range'] = (keys, options) =>
    verified(options, async () => {
      const seen = detector.revision;
      const result = await engine.range(keys, options);
      const isSuspect = result.revision < seen || result.keyValues.length === 0;
      if (isSuspect && options?.consistency !== 'serializable') await verify(options);
      await detector.observe(result.revision);
      return result;
    });
  return {
    range,
    get: async (key, options) => (await range({ key }, options)).keyValues[0],
    put: (key, value, options) =>
      write(
        options,
        () => engine.put(key, value, options),
        () => [key],
      ),
    delete: (keys, options) =>
      write(
        options,
        () => engine.delete(keys, options),
        ({ deleted }) => (deleted > 0 ? [firstKey(keys)] : []),
      ),
    transaction: (transaction, options) =>
      write(
        options,
        () => engine.transaction(transaction, options),
        ({ succeeded }) =>
          transaction[succeeded ? 'success' : 'failure'].flatMap((each) =>
            each.op === 'get' ? [] : each.op === 'put' ? each.key : firstKey(each.range),
          ),
      ),
    grantLease: (ttlMs, options) => verified(options, () => engine.grantLease(ttlMs, options)),
    keepAlive: (leaseId, options) => verified(options, () => engine.keepAlive(leaseId, options)),
    revokeLease: (leaseId, options) => engine.revokeLease(leaseId, options),
    compact: (revision, options) => verified(options, () => engine.compact(revision, options)),
    status: (options) => verified(options, () => engine.status(options)),
    async *watch(keys, options) {
      if (!detector.isVerified && !options.signal.aborted) await verify();
      const signal = AbortSignal.any([options.signal, detector.lost]);
      const ended = AbortSignal.any([signal, closed.signal]);
      const isContinuous = !options.fromRevision || options.fromRevision > detector.floor;
      for await (const batch of isContinuous ? engine.watch(keys, { ...options, signal }) : []) {
        // Verifies the engine before passing on a deletion, in case all of the site's keys were wiped, as by `etcdctl del --prefix`.
        if (batch.events.some(({ type }) => type === 'delete'))
          await retrying(deps, ended, () => verify({ signal })).catch((error: unknown) => {
            if (!signal.aborted) throw error;
          });
        if (signal.aborted) break;
        yield batch;
      }
      if (!options.signal.aborted)
        throw new LatticeError(
          'REVISION_COMPACTED',
          'The watch cannot resume: the KV store has lost part of its history.',
        );
    },
    async close() {
      if (closed.signal.aborted) return;
      closed.abort();
      await engine.close();
      await maintaining;
      await detector.save();
    },
  };
}
