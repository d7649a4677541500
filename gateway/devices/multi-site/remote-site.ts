import type { z } from 'zod';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type BackoffBounds, backoffMs, type Clock, delay } from '../../../core/base/time/index.ts';
import { type RequestTimes, RequestWindow } from '../../../core/coordination/request-window.ts';
import type { CallOptions, ReadOptions } from '../../../core/coordination/types.ts';
import type { KeyRange, KeyValue, Transaction, TransactionResult } from '../../../core/protocol/kv-store.ts';
import { randomId, type SiteGroup } from '../../cluster/transactions/index.ts';
import type { PeerId, Transport } from '../../cluster/transport/index.ts';
import type { Method, Rpc } from '../../cluster/transport/rpc/index.ts';
import { RANGE_LIMIT_MAX, siteRange, siteTransaction } from './methods.ts';

const TIMEOUT_MS_DEFAULT = 5_000;
/** Limit on requests in flight, below the size of the remote site's per-client deduplication window. */
const REQUESTS_MAX = 48;
/** Timeout per gateway; longer than an election. */
const ATTEMPT_MS = 1_000;
const ROUND_BACKOFF: BackoffBounds = { firstMs: 20, lastMs: 500 };
/** Errors after which another gateway is tried. */
const NEXT_MAY_HELP: ReadonlySet<ErrorCode> = new Set([
  'RPC_UNREACHABLE',
  'RPC_TIMEOUT',
  'RPC_FAILED',
  'COORDINATION_UNAVAILABLE',
  'COORDINATION_TIMEOUT',
]);
/** Errors that leave the outcome unknown. */
const MAY_BE_DONE: ReadonlySet<ErrorCode> = new Set(['RPC_TIMEOUT', 'COORDINATION_TIMEOUT']);

export interface RemoteSiteOptions {
  site: string;
  /** Must not be empty. */
  gateways: readonly PeerId[];
  transport: Transport;
  rpc: Rpc;
  clock: Clock;
  random: Random;
  attemptMs?: number;
}

/**
 * A client for another site's KV store, which fails over between its gateways. A transaction keeps its id, so it is applied at
 * most once.
 */
export class RemoteSite implements SiteGroup {
  readonly #options: Required<RemoteSiteOptions>;
  readonly #client: string;
  readonly #window: RequestWindow;
  /** Index of the gateway that responded last. */
  #preferred = 0;
  readonly counters = { failovers: 0 };

  constructor(options: RemoteSiteOptions) {
    this.#options = { attemptMs: ATTEMPT_MS, ...options };
    this.#client = randomId(options.random);
    this.#window = new RequestWindow(REQUESTS_MAX, options.clock);
  }

  get isUp(): boolean {
    const { gateways, transport } = this.#options;
    return gateways.some((gateway) => transport.isUp(gateway));
  }

  transaction(
    transaction: Transaction,
    { timeoutMs = TIMEOUT_MS_DEFAULT, signal }: CallOptions = {},
  ): Promise<TransactionResult> {
    return this.#window.run({ timeoutMs, signal }, (sequence, leftMs) => {
      const id = { client: this.#client, sequence };
      return this.#ask(siteTransaction, { id, transaction }, { timeoutMs: leftMs, signal });
    });
  }

  /** Linearizable. */
  range(
    range: KeyRange,
    { limit = RANGE_LIMIT_MAX, timeoutMs = TIMEOUT_MS_DEFAULT, signal }: ReadOptions = {},
  ): Promise<{ keyValues: KeyValue[]; revision: number; hasMore: boolean }> {
    return this.#ask(siteRange, { range, limit: Math.min(limit, RANGE_LIMIT_MAX) }, { timeoutMs, signal });
  }

  async #ask<Request extends z.ZodType, Reply extends z.ZodType>(
    method: Method<Request, Reply>,
    request: z.input<Request>,
    { timeoutMs, signal }: RequestTimes,
  ): Promise<z.output<Reply>> {
    const { site, clock, random, attemptMs } = this.#options;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    let mayBeDone = false;
    let reason = 'the request was aborted before it was sent';
    for (let round = 0; ; round++) {
      for (const at of this.#order()) {
        const leftMs = deadlineMs - clock.monotonicMs();
        if (leftMs <= 0 || signal?.aborted) throw unanswered(site, mayBeDone, reason);
        try {
          const reply = await this.#askOne(at, method, request, Math.min(leftMs, attemptMs), signal);
          this.#preferred = at;
          return reply;
        } catch (error) {
          const code = signal?.aborted ? 'COORDINATION_TIMEOUT' : codeOf(error);
          if (!NEXT_MAY_HELP.has(code)) throw error;
          mayBeDone ||= MAY_BE_DONE.has(code);
          reason = messageOf(error);
          this.counters.failovers += 1;
        }
      }
      await delay(clock, Math.min(backoffMs(round, random, ROUND_BACKOFF), timeoutMs), signal);
    }
  }

  /** Calls one gateway of the remote site, and aborts as soon as that gateway disconnects. */
  async #askOne<Request extends z.ZodType, Reply extends z.ZodType>(
    at: number,
    method: Method<Request, Reply>,
    request: z.input<Request>,
    deadlineMs: number,
    signal: AbortSignal | undefined,
  ): Promise<z.output<Reply>> {
    const { gateways, transport, rpc } = this.#options;
    const gateway = gateways[at] as PeerId;
    const lost = new AbortController();
    const unsubscribe = transport.onPeerDown((peer) => {
      if (peer === gateway) lost.abort(new LatticeError('RPC_TIMEOUT', `${gateway} disconnected during the request.`));
    });
    try {
      const both = signal === undefined ? lost.signal : AbortSignal.any([lost.signal, signal]);
      return await rpc.call(gateway, method, request, { deadlineMs, signal: both });
    } finally {
      unsubscribe();
    }
  }

  /** The connected gateways, starting with the last to respond; all gateways if none is connected. */
  #order(): number[] {
    const { gateways, transport } = this.#options;
    const all = gateways.map((_, index) => (this.#preferred + index) % gateways.length);
    const up = all.filter((at) => transport.isUp(gateways[at] as PeerId));
    return up.length > 0 ? up : all;
  }
}

function unanswered(site: string, mayBeDone: boolean, reason: string): LatticeError {
  const what = `No gateway of site ${site} responded in time: ${reason}`;
  return new LatticeError(mayBeDone ? 'COORDINATION_TIMEOUT' : 'COORDINATION_UNAVAILABLE', what);
}
