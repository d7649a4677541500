import { fetchFaultOf, LatticeError } from '../../base/errors/index.ts';
import { errorOf, neverSent, type Operation } from '../../clients/gateway-client/index.ts';
import { COORDINATION_PATH } from '../../operations/coordination.ts';

/**
 * A failed attempt. `undone`: nothing changed, so try another gateway. `unknown`: it may have been applied. `refused`: no retry
 * can help.
 */
export interface Fault {
  outcome: 'undone' | 'unknown' | 'refused';
  error: LatticeError;
}

export function transportFault(thrown: unknown, base: string): Fault {
  const detail = `${base}: ${fetchFaultOf(thrown)}.`;
  if (neverSent(thrown)) {
    return { outcome: 'undone', error: new LatticeError('COORDINATION_UNAVAILABLE', detail, { cause: thrown }) };
  }
  return { outcome: 'unknown', error: new LatticeError('COORDINATION_TIMEOUT', detail, { cause: thrown }) };
}

export function answerFault(op: Operation, status: number, text: string, base: string): Fault {
  // Node returns 431 for an overlong URL, which here means an oversized key.
  if (status === 431) {
    return { outcome: 'refused', error: new LatticeError('COORDINATION_REJECTED', 'The key is too large.') };
  }
  const error = errorOf(text);
  if (error === undefined) {
    const detail = `${base} returned HTTP ${status} in an unknown format.`;
    // HTTP 503 means that a closing server or a proxy did not pass the request on, so nothing was changed.
    if (status === 503) return { outcome: 'undone', error: new LatticeError('COORDINATION_UNAVAILABLE', detail) };
    if (status > 500) return { outcome: 'unknown', error: new LatticeError('COORDINATION_TIMEOUT', detail) };
    return { outcome: 'refused', error: new LatticeError('UNREACHABLE', detail) };
  }
  // A Coordinator has one code for an invalid request, whichever driver checks it.
  if (error.code === 'REQUEST_INVALID' && op.path.startsWith(COORDINATION_PATH))
    return { outcome: 'refused', error: new LatticeError('COORDINATION_REJECTED', error.message) };
  // A gateway that has just started throttles every login until it has the accounts.
  if (error.code === 'COORDINATION_UNAVAILABLE' || error.code === 'AUTH_THROTTLED') return { outcome: 'undone', error };
  return { outcome: error.code === 'COORDINATION_TIMEOUT' ? 'unknown' : 'refused', error };
}
