import type { z } from 'zod';
import { ERROR_CODES, type ErrorCode, LatticeError } from '../../../../core/base/errors/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import { backoffMs, type Clock, type Timer } from '../../../../core/base/time/index.ts';
import type { PeerId } from '../types.ts';
import type { RpcCounters } from './counters.ts';
import type { RpcLimits } from './limits.ts';
import type { Method } from './method.ts';
import { misfit } from './server.ts';
import { encodeRpc, FINISHED_MAX, type ResponseFrame, type RpcFrame } from './wire.ts';

export interface CallOptions {
  /** The call's timeout, relative to now; at most RpcLimits.answerAgeMsMax. */
  deadlineMs: number;
  /** Cancels the call and the remote handler; the call rejects with the signal's reason. */
  signal?: AbortSignal;
  /**
   * Idempotency key for retrying after RPC_TIMEOUT: the peer runs requests with the same id once, until the response has been
   * received. Default: unique per call. At most 128 characters.
   */
  requestId?: string;
}

export interface RpcClientOptions {
  clock: Clock;
  random: Random;
  limits: RpcLimits;
  counters: RpcCounters;
  /** False when the frame was dropped. */
  send: (peer: PeerId, bytes: Buffer) => boolean;
}

interface Call {
  id: string;
  method: Method;
  body: unknown;
  deadlineAtMs: number;
  wasSent: boolean;
  attempts: number;
  /** The reason that the peer gave, if it rejected the last attempt with a `busy` response. */
  busy: string | undefined;
  retry: Timer | undefined;
  resolve: (reply: unknown) => void;
  reject: (error: unknown) => void;
}

interface Callee {
  calls: Map<string, Call>;
  /** Ids of received responses not yet acknowledged to the peer. */
  finished: string[];
}

/** Calls peers. A request is resent with the same id until its response arrives or its deadline passes. */
export class RpcClient {
  readonly #options: RpcClientOptions;
  readonly #callees = new Map<PeerId, Callee>();
  /** Random id prefix, so that request ids never collide with those of an earlier process. */
  readonly #idPrefix: string;
  #lastId = 0;

  constructor(options: RpcClientOptions) {
    this.#options = options;
    const part = (): string => options.random.below(2 ** 32).toString(36);
    this.#idPrefix = `${part()}${part()}`;
  }

  async call<Request extends z.ZodType, Reply extends z.ZodType>(
    peer: PeerId,
    method: Method<Request, Reply>,
    request: z.input<Request>,
    { deadlineMs, signal, requestId }: CallOptions,
  ): Promise<z.output<Reply>> {
    const { counters, clock, limits } = this.#options;
    counters.calls += 1;
    signal?.throwIfAborted();
    const callee = this.#calleeOf(peer);
    const id = requestId ?? `${this.#idPrefix}-${++this.#lastId}`;
    try {
      const checked = method.request.safeParse(request);
      if (!checked.success) throw misfit(`The request to ${method.name}`, checked.error);
      if (callee.calls.has(id))
        throw new LatticeError('RPC_FAILED', `A request with the id ${id} is already in flight.`);
      if (callee.calls.size >= limits.callsPerPeerMax) {
        throw new LatticeError('RPC_FAILED', `${limits.callsPerPeerMax} calls to ${peer} are already in flight.`);
      }
      const { promise, resolve, reject } = Promise.withResolvers<unknown>();
      const boundedMs = Math.min(deadlineMs, limits.answerAgeMsMax);
      const call: Call = {
        id,
        method,
        body: request,
        deadlineAtMs: clock.monotonicMs() + boundedMs,
        wasSent: false,
        attempts: 0,
        busy: undefined,
        retry: undefined,
        resolve,
        reject,
      };
      callee.calls.set(id, call);
      const giveUp = (error: unknown): void => {
        if (call.wasSent) this.#options.send(peer, encodeRpc({ type: 'cancel', id }));
        reject(error);
      };
      const onAbort = (): void => giveUp(signal?.reason);
      signal?.addEventListener('abort', onAbort, { once: true });
      const deadline = clock.setTimer(boundedMs, () => giveUp(overdue(peer, call, boundedMs)));
      try {
        this.#attempt(peer, callee, call);
        const reply = method.reply.safeParse(await promise);
        if (!reply.success) throw misfit(`The reply of ${method.name}`, reply.error);
        return reply.data;
      } finally {
        deadline.cancel();
        call.retry?.cancel();
        signal?.removeEventListener('abort', onAbort);
        callee.calls.delete(id);
      }
    } catch (error) {
      counters.callsFailed += 1;
      throw error;
    }
  }

  onAnswer(peer: PeerId, frame: ResponseFrame): void {
    const callee = this.#callees.get(peer);
    const call = callee?.calls.get(frame.id);
    if (callee === undefined || call === undefined) {
      this.#options.counters.answersUnexpected += 1;
      return;
    }
    // Queue an acknowledgement of the response. If too many are queued, skip it: the peer expires cached responses by age.
    if (callee.finished.length < 4 * FINISHED_MAX) callee.finished.push(frame.id);
    if (frame.type === 'reply') call.resolve(frame.body);
    else call.reject(errorOf(frame.code, frame.message));
  }

  onBusy(peer: PeerId, { id, message }: Extract<RpcFrame, { type: 'busy' }>): void {
    const call = this.#callees.get(peer)?.calls.get(id);
    if (call !== undefined) call.busy = message;
  }

  /** Resends pending requests, which may have been lost with the previous connection. */
  onPeerUp(peer: PeerId): void {
    const callee = this.#callees.get(peer);
    for (const call of callee?.calls.values() ?? []) {
      call.retry?.cancel();
      this.#attempt(peer, callee as Callee, call);
    }
  }

  stop(): void {
    for (const { calls } of this.#callees.values()) {
      for (const call of calls.values()) call.reject(new LatticeError('RPC_UNREACHABLE', 'The RPC client is stopped.'));
    }
  }

  #attempt(peer: PeerId, callee: Callee, call: Call): void {
    const { clock, random, limits, counters } = this.#options;
    const { id, body } = call;
    // Round the remaining time and omit acknowledgements on a resend, so that a resent request is never larger than the first.
    const remainingMs = Math.ceil(Math.max(0, call.deadlineAtMs - clock.monotonicMs()));
    const finished = call.attempts === 0 ? callee.finished.slice(0, FINISHED_MAX) : [];
    const bytes = encodeRpc({ type: 'request', id, method: call.method.name, remainingMs, finished, body });
    const isSent = this.#options.send(peer, bytes);
    if (isSent) {
      callee.finished.splice(0, finished.length);
      if (call.wasSent) counters.requestsResent += 1;
      call.wasSent = true;
      call.busy = undefined;
    }
    const waitMs = backoffMs(call.attempts++, random, limits.backoff);
    call.retry = clock.setTimer(waitMs, () => this.#attempt(peer, callee, call));
  }

  #calleeOf(peer: PeerId): Callee {
    return this.#callees.getOrInsertComputed(peer, () => ({ calls: new Map(), finished: [] }));
  }
}

function overdue(peer: PeerId, { method, wasSent, busy }: Call, deadlineMs: number): LatticeError {
  const what = `${method.name} on ${peer} within ${deadlineMs} ms`;
  if (!wasSent) return new LatticeError('RPC_UNREACHABLE', `No connection for ${what}.`);
  if (busy !== undefined) return new LatticeError('RPC_FAILED', `No capacity for ${what}: ${busy}`);
  return new LatticeError('RPC_TIMEOUT', `No response to ${what}.`);
}

function errorOf(code: string, message: string): LatticeError {
  return new LatticeError(Object.hasOwn(ERROR_CODES, code) ? (code as ErrorCode) : 'RPC_FAILED', message);
}
