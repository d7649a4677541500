import type { Etcd3, IRequestStream, IWatchRequest, IWatchResponse } from 'etcd3';
import { LatticeError, messageOf } from '../../../../../core/base/errors/index.ts';
import { backoffMs, delay } from '../../../../../core/base/time/index.ts';
import type { KeyRange, WatchBatch, WatchEvent } from '../../../../../core/protocol/kv-store.ts';
import { type CallerDeps, RETRY_BACKOFF } from './caller.ts';
import { TOKEN_FORGOTTEN, TOKEN_OUTDATED } from './credentials.ts';
import { faultOf } from './faults.ts';
import type { EtcdRange, KeySpace } from './key-space.ts';

export interface WatchRequest {
  range: KeyRange;
  fromRevision?: number;
  signal: AbortSignal;
}

const TOKEN_TIMEOUT_MS = 5_000;

type WatchStream = IRequestStream<IWatchRequest> & AsyncIterable<IWatchResponse>;

/**
 * Watches on a dedicated stream, and reopens it at the next revision whenever it breaks. etcd3's own watcher resumes from the
 * newest header's revision, which may be ahead of the events delivered, so it is not used.
 *
 * Nothing is queued here: the stream is read on demand, HTTP/2 applies backpressure, and etcd keeps the history.
 */
export async function* watchEtcd(
  client: Etcd3,
  keys: KeySpace,
  request: WatchRequest,
  deps: CallerDeps,
): AsyncGenerator<WatchBatch, void, void> {
  const { signal } = request;
  let nextRevision = request.fromRevision;
  let wasDenied = false;
  for (let failures = 0; !signal.aborted; failures++) {
    let stream: WatchStream | undefined;
    const cancel = (): void => stream?.cancel();
    try {
      stream = (await client.watchClient.watch()) as unknown as WatchStream;
      signal.addEventListener('abort', cancel, { once: true });
      if (signal.aborted) return;
      stream.write({
        create_request: {
          ...keys.range(request.range),
          ...(nextRevision === undefined ? {} : { start_revision: nextRevision }),
          progress_notify: true,
          prev_kv: true,
        },
      });
      for await (const response of stream) {
        throwIfCanceled(response);
        failures = 0;
        wasDenied = false;
        const headerRevision = Number(response.header.revision);
        if (response.created) {
          nextRevision ??= headerRevision + 1;
        } else if (response.events.length === 0) {
          // An empty response is a progress notification: etcd has sent all events up to its revision, so resume after that.
          nextRevision = Math.max(nextRevision ?? 0, headerRevision + 1);
        }
        for (const batch of batchesOf(response, keys)) {
          nextRevision = batch.revision + 1;
          yield batch;
          if (signal.aborted) return;
        }
      }
    } catch (error) {
      if (signal.aborted) return;
      const fault = faultOf(error, 'watch', false);
      const text = messageOf(error);
      // Some versions report an outdated token as "permission denied", so renew the token and retry once.
      const isDoubted: boolean = text.includes('permission denied') && !wasDenied;
      wasDenied ||= isDoubted;
      const isStale = isDoubted || text.includes(TOKEN_FORGOTTEN) || text.includes(TOKEN_OUTDATED);
      if (!fault.isRetrySafe && !isStale) throw fault.error;
      if (isStale) await renewToken(client, keys.range(request.range), deps);
    } finally {
      signal.removeEventListener('abort', cancel);
      cancel();
    }
    await delay(deps.clock, backoffMs(failures, deps.random, RETRY_BACKOFF), signal);
  }
}

/** etcd3 renews its token only when a unary call is rejected, never for a stream, so make such a call. */
async function renewToken(client: Etcd3, range: EtcdRange, { clock }: CallerDeps): Promise<void> {
  const deadline = clock.wallMs() + TOKEN_TIMEOUT_MS;
  // Ignore errors: the same error recurs when the watch is reopened.
  await client.kv.range({ ...range, limit: 1, keys_only: true }, { deadline }).catch(() => {});
}

function throwIfCanceled(response: IWatchResponse): void {
  if (!response.canceled) return;
  if (response.compact_revision !== '0') {
    throw new LatticeError('REVISION_COMPACTED', `watch: the history begins at revision ${response.compact_revision}.`);
  }
  throw new Error(`etcd ended the watch: ${response.cancel_reason}`);
}

/** Splits a watch response, which contains one or more complete revisions in order, into one batch per revision. */
function batchesOf(response: IWatchResponse, keys: KeySpace): WatchBatch[] {
  const batches = new Map<number, WatchEvent[]>();
  for (const raw of response.events) {
    const event = keys.event(raw);
    const revision = Number(raw.kv.mod_revision);
    const events = batches.get(revision);
    if (events === undefined) batches.set(revision, [event]);
    else events.push(event);
  }
  return [...batches].map(([revision, events]) => ({ revision, events }));
}
