import { z } from 'zod';
import type { AlertDestination } from '../../../../core/protocol/index.ts';
import { defineMethod, Rpc, type RpcOptions } from '../../../cluster/transport/rpc/index.ts';
import { cancellationOf, DeliveryError, NoResponse, PartialDelivery, sendTo, type Worded } from '../channels/index.ts';

/** Long enough for the steps of an SMTP session, each of which has its own timeout. */
const DEADLINE_MS = 30_000;
const DELIVER = defineMethod({
  name: 'notification.deliver',
  request: z.object({
    destination: z.custom<AlertDestination>(),
    notification: z.custom<Worded>(),
    isCancellation: z.boolean(),
  }),
  /** Null once delivered. */
  reply: z
    .object({
      reason: z.string(),
      isPartial: z.boolean(),
      mayHaveArrived: z.boolean(),
      retryAfterMs: z.number(),
      httpStatus: z.number().optional(),
    })
    .nullable(),
});
type Job = z.infer<typeof DELIVER.request>;

/** Both methods reject with a DeliveryError. */
export type Sender = Pick<Relay, 'send' | 'cancel'>;

/** Sends a notification from this gateway. If the destination does not respond, the other gateways try in turn. */
export class Relay {
  readonly #rpc: Rpc;
  readonly #peers: () => string[];

  /** `peers` lists the reachable gateways. */
  constructor(options: RpcOptions, peers: () => string[]) {
    this.#peers = peers;
    this.#rpc = new Rpc({ ...options, channel: 'notifications' });
    this.#rpc.handle(DELIVER, (job, { signal }) => run(job, signal).then(() => null, failureOf));
  }

  send(destination: AlertDestination, notification: Worded, signal: AbortSignal): Promise<void> {
    return this.#deliver({ destination, notification, isCancellation: false }, signal);
  }

  /** Stops a push service from repeating a notification. */
  cancel(destination: AlertDestination, notification: Worded, signal: AbortSignal): Promise<void> {
    return this.#deliver({ destination, notification, isCancellation: true }, signal);
  }

  stop(): void {
    this.#rpc.stop();
  }

  async #deliver(job: Job, signal: AbortSignal): Promise<void> {
    try {
      await run(job, signal);
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
      let { mayHaveArrived } = error;
      let serverError: DeliveryError | undefined;
      for (const peer of this.#peers()) {
        // An alert is delivered at least once, but an automation's action runs at most once.
        if (mayHaveArrived && job.notification.isRoutine) break;
        const failure = await this.#rpc.call(peer, DELIVER, job, { deadlineMs: DEADLINE_MS, signal }).catch(() => {});
        if (failure === null) return;
        if (failure?.isPartial) throw new PartialDelivery(failure.reason, true);
        if (failure) {
          const { reason, retryAfterMs, httpStatus } = failure;
          if (retryAfterMs) throw new DeliveryError(reason, false, retryAfterMs, httpStatus);
          if (httpStatus === 500) serverError = new DeliveryError(reason, false, 0, httpStatus);
        }
        mayHaveArrived = failure?.mayHaveArrived ?? true;
      }
      // A refusal of another gateway is not final, since the destination may accept only this machine.
      // Its HTTP 500 is passed on, so that the dispatcher can set the notification aside.
      throw serverError ?? error;
    }
  }
}

async function run({ destination, notification, isCancellation }: Job, signal: AbortSignal): Promise<void> {
  if (!isCancellation) await sendTo(destination, notification, signal);
  else if (destination.channel === 'webhook') await cancellationOf(destination, notification, signal)?.();
}

function failureOf(error: unknown): z.infer<typeof DELIVER.reply> {
  if (!(error instanceof DeliveryError)) throw error;
  const { message: reason, retryAfterMs, httpStatus } = error;
  const mayHaveArrived = !(error instanceof NoResponse) || error.mayHaveArrived;
  return { reason, isPartial: error instanceof PartialDelivery, retryAfterMs, mayHaveArrived, httpStatus };
}
