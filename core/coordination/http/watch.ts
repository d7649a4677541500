import { codeOf, LatticeError } from '../../base/errors/index.ts';
import { backoffMs, delay } from '../../base/time/index.ts';
import { errorOf } from '../../clients/gateway-client/index.ts';
import { COORDINATION, HEARTBEAT_MS, type WatchLine } from '../../operations/coordination.ts';
import type { KeyRange, WatchBatch } from '../../protocol/kv-store.ts';
import { isTransient } from '../retry.ts';
import { type GatewaysCaller, RETRY_BACKOFF } from './caller.ts';

/** Fail over when a gateway has been silent this long. */
const SILENCE_MS = 3 * HEARTBEAT_MS;

/**
 * Watches on one gateway, and resumes at the next revision on another whenever the stream breaks. Nothing is queued here: the
 * response is read on demand, TCP applies backpressure, and the gateway keeps the history. Throws QUOTA_EXCEEDED if no gateway that
 * responds has room for a watch.
 */
export async function* watchHttp(
  caller: GatewaysCaller,
  range: KeyRange,
  { fromRevision, signal }: { fromRevision?: number; signal: AbortSignal },
): AsyncGenerator<WatchBatch, void, void> {
  const { clock, random } = caller.deps;
  let nextRevision = fromRevision;
  for (let failures = 0; !signal.aborted; failures++) {
    const { base } = caller;
    try {
      const query = { ...range, ...(nextRevision !== undefined && { fromRevision: nextRevision }) };
      for await (const line of watchLines(caller, query, signal)) {
        failures = 0;
        switch (line.type) {
          case 'watching':
            nextRevision ??= line.fromRevision;
            break;
          case 'batch':
            nextRevision = line.revision + 1;
            yield { revision: line.revision, events: line.events };
            if (signal.aborted) return;
            break;
          case 'error':
            throw errorOf(line) ?? new LatticeError('COORDINATION_UNAVAILABLE', `The watch ended: ${line.code}.`);
          case 'heartbeat':
            break;
        }
      }
    } catch (error) {
      if (signal.aborted) return;
      const mayPassElsewhere = codeOf(error) === 'QUOTA_EXCEEDED' && failures + 1 < caller.gateways.length;
      if (!mayPassElsewhere && !isTransientError(error)) throw error;
      caller.leave(base);
    }
    await delay(clock, backoffMs(failures, random, RETRY_BACKOFF), signal);
  }
}

/** Whether the error is transient. Other codes mean a bad request; errors that are not LatticeErrors come from the connection. */
function isTransientError(error: unknown): boolean {
  if (!(error instanceof LatticeError)) return true;
  return isTransient(error);
}

async function* watchLines(
  caller: GatewaysCaller,
  query: KeyRange & { fromRevision?: number },
  signal: AbortSignal,
): AsyncGenerator<WatchLine, void, void> {
  const { clock } = caller.deps;
  const silent = new AbortController();
  const arm = () => clock.setTimer(SILENCE_MS, () => silent.abort());
  let timer = arm();
  try {
    const { body } = await caller.open(COORDINATION.watch, { query }, AbortSignal.any([signal, silent.signal]));
    const decoder = new TextDecoder();
    let rest = '';
    for await (const chunk of body ?? []) {
      // Pause the silence timer while the consumer is busy and nothing is being read.
      timer.cancel();
      rest += decoder.decode(chunk, { stream: true });
      const lines = rest.split('\n');
      rest = lines.pop() as string;
      for (const line of lines) yield COORDINATION.watch.response?.parse(JSON.parse(line)) ?? JSON.parse(line);
      timer = arm();
    }
  } finally {
    timer.cancel();
    silent.abort();
  }
}
