import type { Logger } from 'pino';
import { z } from 'zod';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import type { PeerId } from '../types.ts';
import type { RpcCounters } from './counters.ts';
import type { RpcLimits } from './limits.ts';
import type { Method } from './method.ts';
import { ResponseCache } from './response-cache.ts';
import { encodeRpc, errorFrame, type RequestFrame, type ResponseFrame, type RpcFrame } from './wire.ts';

export interface CallContext {
  /** The caller, authenticated by the transport. */
  peer: PeerId;
  requestId: string;
  /** The caller's remaining time when the request arrived. */
  remainingMs: number;
  /** Aborts at the deadline or when the caller cancels. */
  signal: AbortSignal;
}

/** Errors go to the caller: a LatticeError with its code, anything else as RPC_FAILED. */
export type Handler<Request extends z.ZodType, Reply extends z.ZodType> = (
  request: z.output<Request>,
  context: CallContext,
) => Promise<z.input<Reply>> | z.input<Reply>;

export interface RpcServerOptions {
  clock: Clock;
  log: Logger;
  limits: RpcLimits;
  counters: RpcCounters;
  send: (peer: PeerId, bytes: Buffer) => void;
}

interface Running {
  method: string;
  cancel: () => void;
}

interface Caller {
  running: Map<string, Running>;
  answers: ResponseCache;
}

/**
 * Runs each of a peer's request ids once: a duplicate joins the running handler or gets the cached response. A handler that
 * rejects after cancellation is assumed to have done nothing, so its request may run again.
 */
export class RpcServer {
  readonly #options: RpcServerOptions;
  readonly #methods = new Map<string, { method: Method; handler: Handler<z.ZodType, z.ZodType> }>();
  readonly #callers = new Map<PeerId, Caller>();

  constructor(options: RpcServerOptions) {
    this.#options = options;
  }

  handle(method: Method, handler: Handler<z.ZodType, z.ZodType>): () => void {
    if (this.#methods.has(method.name)) {
      throw new LatticeError('INTERNAL', `The method ${method.name} already has a handler.`);
    }
    this.#methods.set(method.name, { method, handler });
    return () => this.#methods.delete(method.name);
  }

  onRequest(peer: PeerId, frame: RequestFrame): void {
    const { counters, limits } = this.#options;
    const { id } = frame;
    const caller = this.#callerOf(peer);
    for (const finished of frame.finished) caller.answers.drop(finished);
    const running = caller.running.get(id);
    const kept = caller.answers.of(id);
    const methodBefore = running?.method ?? kept?.method;
    if (methodBefore !== undefined && methodBefore !== frame.method) {
      const text = `The request id ${id} was used for ${methodBefore} before.`;
      this.#send(peer, errorFrame(id, new LatticeError('RPC_FAILED', text)));
    } else if (running !== undefined) {
      counters.requestsJoined += 1;
    } else if (kept !== undefined) {
      counters.requestsReplayed += 1;
      this.#options.send(peer, kept.answer);
    } else if (caller.running.size >= limits.runningPerPeerMax) {
      counters.busyRunning += 1;
      this.#send(peer, { type: 'busy', id, message: `${limits.runningPerPeerMax} requests are already in flight.` });
    } else if (!caller.answers.hasRoom(caller.running.size)) {
      counters.busyAnswers += 1;
      this.#send(peer, { type: 'busy', id, message: 'Too many unacknowledged responses.' });
    } else {
      void this.#run(peer, caller, frame);
    }
  }

  onCancel(peer: PeerId, id: string): void {
    this.#callers.get(peer)?.running.get(id)?.cancel();
  }

  stop(): void {
    for (const { running } of this.#callers.values()) for (const each of running.values()) each.cancel();
  }

  async #run(peer: PeerId, caller: Caller, frame: RequestFrame): Promise<void> {
    const { clock, counters } = this.#options;
    const { id, method, remainingMs } = frame;
    const abort = new AbortController();
    const cancel = (): void => {
      if (!abort.signal.aborted) counters.handlersCancelled += 1;
      abort.abort(new LatticeError('RPC_TIMEOUT', 'The caller stopped waiting.'));
    };
    const deadline = clock.setTimer(remainingMs, cancel);
    caller.running.set(id, { method, cancel });
    counters.requestsHandled += 1;
    const answer = await this.#answer(frame, { peer, requestId: id, remainingMs, signal: abort.signal });
    deadline.cancel();
    caller.running.delete(id);
    // The call was cancelled or timed out, so do not cache its error; a retry then runs the handler again.
    if (abort.signal.aborted && answer.type === 'error') return;
    const bytes = encoded(answer);
    caller.answers.keep(id, method, bytes);
    this.#options.send(peer, bytes);
  }

  async #answer(frame: RequestFrame, context: CallContext): Promise<ResponseFrame> {
    const { id } = frame;
    try {
      const known = this.#methods.get(frame.method);
      if (known === undefined) throw new LatticeError('RPC_FAILED', `Unknown method ${frame.method}.`);
      const request = known.method.request.safeParse(frame.body);
      if (!request.success) throw misfit(`The request to ${frame.method}`, request.error);
      const reply = await known.handler(request.data, context);
      const checked = known.method.reply.safeParse(reply);
      if (!checked.success) throw misfit(`The reply of ${frame.method}`, checked.error);
      return { type: 'reply', id, body: reply };
    } catch (error) {
      if (!(error instanceof LatticeError)) {
        this.#options.log.error({ peer: context.peer, method: frame.method, err: error }, 'RPC handler failed');
      }
      return errorFrame(id, error);
    }
  }

  #callerOf(peer: PeerId): Caller {
    return this.#callers.getOrInsertComputed(peer, () => ({
      running: new Map(),
      answers: new ResponseCache(this.#options.clock, this.#options.limits),
    }));
  }

  #send(peer: PeerId, frame: RpcFrame): void {
    this.#options.send(peer, encodeRpc(frame));
  }
}

function encoded(answer: ResponseFrame): Buffer {
  try {
    return encodeRpc(answer);
  } catch (error) {
    return encodeRpc(errorFrame(answer.id, error));
  }
}

export function misfit(what: string, error: z.ZodError): LatticeError {
  return new LatticeError('RPC_FAILED', `${what} is invalid: ${z.prettifyError(error).slice(0, 500)}.`);
}
