import type { Logger } from 'pino';
import type { z } from 'zod';
import type { Random } from '../../../../core/base/random/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { CALLS_CHANNEL, type PeerId, type Transport, type Unsubscribe } from '../types.ts';
import { type CallOptions, RpcClient } from './client.ts';
import { newRpcCounters, type RpcCounters } from './counters.ts';
import { RPC_LIMITS, type RpcLimits } from './limits.ts';
import type { Method } from './method.ts';
import { type Handler, RpcServer } from './server.ts';
import { decodeRpc } from './wire.ts';

export interface RpcOptions {
  transport: Pick<Transport, 'send' | 'onFrame' | 'onPeerUp'>;
  clock: Clock;
  /** Generates request ids, so it must not repeat across restarts of a gateway. */
  random: Random;
  log: Logger;
  limits?: Partial<RpcLimits>;
  /** The transport channel; each Rpc on a transport needs its own. Default `rpc`. */
  channel?: string;
}

/**
 * Typed RPC between gateways. Deadlines are sent as remaining time, cancellation is propagated, and lost requests are resent
 * under the same id, which the server runs once. Deduplication lasts for RpcLimits.answerAgeMsMax and not across restarts;
 * anything that needs more must carry an id in the replicated log.
 */
export class Rpc {
  readonly #client: RpcClient;
  readonly #server: RpcServer;
  readonly #counters = newRpcCounters();
  readonly #subscriptions: Unsubscribe[];

  constructor({ transport, clock, random, log, limits: changes, channel = CALLS_CHANNEL }: RpcOptions) {
    const limits = { ...RPC_LIMITS, ...changes };
    const counters = this.#counters;
    const send = (peer: PeerId, bytes: Buffer): boolean => transport.send(peer, channel, bytes);
    this.#client = new RpcClient({ clock, random, limits, counters, send });
    this.#server = new RpcServer({ clock, log, limits, counters, send });
    this.#subscriptions = [
      transport.onFrame(channel, (peer, bytes) => this.#onFrame(peer, bytes)),
      transport.onPeerUp((peer) => this.#client.onPeerUp(peer)),
    ];
  }

  /** Registers a method's only handler; a second one throws INTERNAL. */
  handle<Request extends z.ZodType, Reply extends z.ZodType>(
    method: Method<Request, Reply>,
    handler: Handler<Request, Reply>,
  ): Unsubscribe {
    return this.#server.handle(method, handler as Handler<z.ZodType, z.ZodType>);
  }

  /**
   * Rejects with RPC_UNREACHABLE if the request was never sent, RPC_TIMEOUT if no response came (it may have run), RPC_FAILED if
   * the request or response is invalid or a limit is reached, or with the handler's coded error.
   */
  call<Request extends z.ZodType, Reply extends z.ZodType>(
    peer: PeerId,
    method: Method<Request, Reply>,
    request: z.input<Request>,
    options: CallOptions,
  ): Promise<z.output<Reply>> {
    return this.#client.call(peer, method, request, options);
  }

  counters(): RpcCounters {
    return { ...this.#counters };
  }

  /** Rejects pending calls and cancels running handlers. Idempotent. */
  stop(): void {
    for (const unsubscribe of this.#subscriptions.splice(0)) unsubscribe();
    this.#client.stop();
    this.#server.stop();
  }

  #onFrame(peer: PeerId, bytes: Buffer): void {
    const frame = decodeRpc(bytes);
    switch (frame.type) {
      case 'request':
        this.#server.onRequest(peer, frame);
        return;
      case 'cancel':
        this.#server.onCancel(peer, frame.id);
        return;
      case 'busy':
        this.#client.onBusy(peer, frame);
        return;
      case 'reply':
      case 'error':
        this.#client.onAnswer(peer, frame);
        return;
    }
  }
}
