import { LatticeError } from '../../base/errors/index.ts';
import type { Clock } from '../../base/time/index.ts';

/** On timeout or abort, calls `cancel` and rejects with STORE_UNREACHABLE without waiting for the operation. */
export async function withDeadline<T>(
  operation: Promise<T>,
  options: { clock: Clock; timeoutMs: number; signals: readonly AbortSignal[]; cancel: () => void },
): Promise<T> {
  const { clock, timeoutMs, signals, cancel } = options;
  let stop: (reason: string) => void = () => {};
  const stopped = new Promise<never>((_resolve, reject) => {
    stop = (reason) => {
      cancel();
      reject(new LatticeError('STORE_UNREACHABLE', reason));
    };
  });
  const onAbort = (): void => stop('The request was cancelled.');
  const timer = clock.setTimer(timeoutMs, () => stop(`No response within ${timeoutMs} ms.`));
  for (const signal of signals) {
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
  }
  // Avoid an unhandled rejection if the operation fails after the deadline.
  operation.catch(() => {});
  try {
    return await Promise.race([operation, stopped]);
  } finally {
    timer.cancel();
    for (const signal of signals) signal.removeEventListener('abort', onAbort);
  }
}
