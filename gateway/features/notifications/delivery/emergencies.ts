import { type Clock, OnDemandTimer } from '../../../../core/base/time/index.ts';
import type { AlertDestination } from '../../../../core/protocol/index.ts';
import { cancellationOf, DeliveryError } from '../channels/index.ts';
import type { Notification } from '../facts.ts';
import type { Source } from '../source.ts';
import type { Sender } from './relay.ts';

const CHECK_MS = 5_000;
/** How long an emergency push notification is tracked so that it can be cancelled. No push service repeats one for longer. */
const KEPT_MS = 3_600_000;
const RINGING_MAX = 1_000;

/**
 * Cancels emergency push notifications, which repeat on the phone, once their alerts are resolved, acknowledged or silenced. At most
 * RINGING_MAX are tracked, in memory only. An untracked one repeats until it is acknowledged on the phone or expires.
 */
export class Emergencies {
  readonly #ringing = new Set<{ sent: Notification; untilMs: number; cancel: () => Promise<void> }>();
  readonly #timer: OnDemandTimer;
  readonly #clock: Clock;
  readonly #sender: Sender;
  readonly #stopped: AbortSignal;

  constructor({ source, clock, sender }: { source: Source; clock: Clock; sender: Sender }, stopped: AbortSignal) {
    [this.#clock, this.#sender, this.#stopped] = [clock, sender, stopped];
    this.#timer = new OnDemandTimer(clock, CHECK_MS, () => void this.#check(source));
    stopped.addEventListener('abort', () => this.#timer.cancel());
  }

  note(destination: AlertDestination, sent: Notification): void {
    const isRepeated = destination.channel === 'webhook' && cancellationOf(destination, sent, this.#stopped);
    if (!isRepeated || this.#ringing.size >= RINGING_MAX || this.#stopped.aborted) return;
    const cancel = (): Promise<void> => this.#sender.cancel(destination, sent, this.#stopped);
    this.#ringing.add({ sent, cancel, untilMs: this.#clock.monotonicMs() + KEPT_MS });
    this.#timer.arm();
  }

  async #check(source: Source): Promise<void> {
    for (const each of this.#ringing) if (this.#clock.monotonicMs() > each.untilMs) this.#ringing.delete(each);
    for (const each of [...this.#ringing].filter(({ sent }) => !source.isUnanswered(sent))) {
      if (!this.#ringing.delete(each)) continue;
      await each.cancel().catch((error) => error instanceof DeliveryError && !error.isFinal && this.#ringing.add(each));
    }
    if (this.#ringing.size > 0 && !this.#stopped.aborted) this.#timer.arm();
  }
}
