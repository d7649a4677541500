import { fetchFaultOf, LatticeError } from '../../../../../core/errors/index.ts';
import { errorOf, neverSent } from '../../../../../core/gateway-client/index.ts';

/**
 * Why an attempt came to nothing. `undone`: nothing was changed, and another gateway may do better. `unknown`: it may have been
 * carried out. `refused`: asking again, here or elsewhere, will not help.
 */
export interface Fault {
  outcome: 'undone' | 'unknown' | 'refused';
  error: LatticeError;
}

/** Classifies a rejection of `fetch`. */
export function transportFault(thrown: unknown, base: string): Fault {
  const detail = `${base}: ${fetchFaultOf(thrown)}.`;
  if (neverSent(thrown)) {
    return { outcome: 'undone', error: new LatticeError('COORDINATION_UNAVAILABLE', detail, { cause: thrown }) };
  }
  return { outcome: 'unknown', error: new LatticeError('COORDINATION_TIMEOUT', detail, { cause: thrown }) };
}

/** An answer that is no success. */
export function answerFault(status: number, text: string, base: string): Fault {
  // Node's answer to an address that is longer than it takes: a key beyond every bound.
  if (status === 431) {
    return { outcome: 'refused', error: new LatticeError('COORDINATION_REJECTED', 'The key is too large.') };
  }
  const error = errorOf(text);
  if (error === undefined) {
    const detail = `${base} returned HTTP ${status} in an unknown format.`;
    // A server that is closing, or a proxy, has not handed the request over.
    if (status === 503) return { outcome: 'undone', error: new LatticeError('COORDINATION_UNAVAILABLE', detail) };
    if (status > 500) return { outcome: 'unknown', error: new LatticeError('COORDINATION_TIMEOUT', detail) };
    return { outcome: 'refused', error: new LatticeError('UNREACHABLE', detail) };
  }
  if (error.code === 'COORDINATION_UNAVAILABLE') return { outcome: 'undone', error };
  return { outcome: error.code === 'COORDINATION_TIMEOUT' ? 'unknown' : 'refused', error };
}
