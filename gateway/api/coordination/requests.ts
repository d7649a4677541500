import type { IncomingHttpHeaders } from 'node:http';
import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { REPEATED_HEADER, REQUEST_HEADER, TIMEOUT_HEADER } from '../../../core/operations/coordination.ts';
import type { keyRangeQuery } from '../../../core/operations/site.ts';
import type { CallOptions, Coordinator, KeyRange } from '../../cluster/coordination/index.ts';
import { checked } from '../errors.ts';

const TIMEOUT_MS_MAX = 60_000;
const DEDUPLICATING = ['raft', 'zookeeper'];
const timeout = z.coerce.number().int().min(1).default(5_000);
const requestName = z.string().regex(/^[\x21-\x7e]{1,64}\/\d{1,15}$/, 'client/sequence');

export function rangeOf({ key, prefix, from, to }: z.output<typeof keyRangeQuery>): KeyRange {
  if ([key, prefix, from ?? to].filter((each) => each !== undefined).length === 1) {
    if (key !== undefined) return { key };
    if (prefix !== undefined) return { prefix };
    if (from !== undefined && to !== undefined) return { from, to };
  }
  throw new LatticeError('REQUEST_INVALID', 'The query requires key, prefix, or from and to.');
}

/** Throws REQUEST_INVALID. */
export function callOptions(headers: IncomingHttpHeaders): CallOptions & { timeoutMs: number } {
  const timeoutMs = Math.min(checked(timeout, headers[TIMEOUT_HEADER]), TIMEOUT_MS_MAX);
  if (headers[REQUEST_HEADER] === undefined) return { timeoutMs };
  const name = checked(requestName, headers[REQUEST_HEADER]);
  const at = name.lastIndexOf('/');
  return { timeoutMs, requestId: { client: name.slice(0, at), sequence: Number(name.slice(at + 1)) } };
}

/** Like callOptions, but throws COORDINATION_TIMEOUT for a retry that the driver cannot deduplicate. */
export async function changeOptions(coordinator: Coordinator, headers: IncomingHttpHeaders): Promise<CallOptions> {
  const options = callOptions(headers);
  if (headers[REPEATED_HEADER] !== 'true' || DEDUPLICATING.includes((await coordinator.status(options)).driver))
    return options;
  throw new LatticeError('COORDINATION_TIMEOUT', 'The outcome is unknown; the request may already have been applied.');
}
