import { errnoOf, fetchFaultOf, LatticeError } from '../../base/errors/index.ts';

const NOT_CONNECTED = new Set<unknown>(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT']);
/** For each list of gateways, the index to try first. Sticking to one gateway gives the caller read-your-writes consistency. */
const preferred = new WeakMap<object, number>();

/** Makes the next request start at the next gateway. */
export function passOver(gateways: readonly object[]): void {
  preferred.set(gateways, ((preferred.get(gateways) ?? 0) + 1) % gateways.length);
}

/** Makes the next request start at `gateway`. */
export function prefer(gateways: readonly object[], gateway: object): void {
  preferred.set(gateways, gateways.indexOf(gateway));
}

/** Whether `fetch` failed before it had a connection. An established one can also end in EHOSTUNREACH or ETIMEDOUT. */
export function neverSent(error: unknown): boolean {
  const cause = (error as Error | undefined)?.cause;
  // Node.js tries each address of a host, and reports all failures in an AggregateError.
  const causes: NodeJS.ErrnoException[] = cause instanceof AggregateError ? cause.errors : [cause];
  return causes.every((each) => NOT_CONNECTED.has(errnoOf(each)) || each?.syscall === 'connect');
}

/**
 * Tries the gateways in turn. A request moves on only if it was certainly never sent or is idempotent; `attempt` skips a gateway
 * by resolving with undefined. Rejects with the gateway's error, UNREACHABLE, VERSION_MISMATCH, or COORDINATION_TIMEOUT if a change may have been made.
 */
export async function tryGateways<Gateway extends { http: string }, T>(
  gateways: readonly Gateway[],
  isIdempotent: boolean,
  attempt: (gateway: Gateway) => Promise<T | undefined>,
  signal?: AbortSignal,
): Promise<T> {
  const first = preferred.get(gateways) ?? 0;
  let fault: LatticeError | undefined;
  for (const gateway of [...gateways.slice(first), ...gateways.slice(0, first)]) {
    let mayBeDone = false;
    try {
      const result = await attempt(gateway);
      if (result !== undefined) return result;
    } catch (cause) {
      if (cause instanceof LatticeError && !['UNREACHABLE', 'VERSION_MISMATCH'].includes(cause.code)) throw cause;
      const wasSent = cause instanceof LatticeError ? cause.code === 'UNREACHABLE' : !neverSent(cause);
      mayBeDone = wasSent && !isIdempotent;
      const what = `${new URL(gateway.http).origin} did not respond: ${fetchFaultOf(cause)}.`;
      if (cause instanceof LatticeError) fault = cause;
      else if (wasSent || gateways.length === 1)
        fault = new LatticeError(mayBeDone ? 'COORDINATION_TIMEOUT' : 'UNREACHABLE', what, { cause });
    }
    // The caller's abort says nothing about this gateway or the rest.
    if (signal?.aborted) break;
    preferred.set(gateways, gateways.indexOf(gateway) + 1);
    if (mayBeDone) break;
  }
  throw fault ?? new LatticeError('UNREACHABLE', 'No gateway responded.');
}
