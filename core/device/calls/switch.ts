import { LatticeError } from '../../base/errors/index.ts';
import { type Serial, serial } from '../../base/structures/index.ts';
import { type Clock, waitAtMost } from '../../base/time/index.ts';

/** How long a command holds up the next one, so that one that hangs cannot keep a switch on. */
const WAIT_MS = 2_000;
const RETRY_MS = 5_000;

/** When a switch changes back by itself. The next command replaces either. */
export interface Timing {
  /** The call lasts until then. */
  pulseMs?: number | undefined;
  /** The call returns at once. The site repeats it while the switch should be on, so that it goes off without the site. */
  leaseMs?: number | undefined;
}

export interface SwitchOptions {
  clock: Clock;
  /** Sets the output. */
  drive(isOn: boolean): unknown;
  /** Calls back once, unless the device has stopped. Returns a function that cancels the call. */
  after(delayMs: number, callback: () => unknown): () => void;
  onChange(): void;
}

/** One switch of a device. Its commands run in order, and it ends a pulse or a lease on the monotonic clock. */
export class Switch {
  /** The last commanded state, or null after a failed command. */
  isOn: boolean | null = null;
  readonly #options: SwitchOptions;
  #queue: Serial | undefined;
  #wanted = false;
  #cancelLater: (() => void) | undefined;
  #isStopped = false;

  constructor(options: SwitchOptions) {
    this.#options = options;
  }

  /** With `backMs`, it switches back after that time, and retries that until it succeeds or another command comes. */
  set(isOn: boolean, backMs?: number): Promise<void> {
    return this.#inTurn(() => {
      this.#cancelLater?.();
      this.#cancelLater = undefined;
      if (backMs !== undefined) this.switchLater(!isOn, backMs);
      return this.command(isOn);
    });
  }

  /** Resolves when the commands so far have ended or timed out. */
  async idle(): Promise<void> {
    await this.#queue?.idle();
  }

  /** Refuses further commands. Resolves with whether the switch is known to be off. */
  async stop(): Promise<boolean> {
    this.#isStopped = true;
    await this.idle();
    this.#cancelLater?.();
    return this.isOn === false && !this.#wanted;
  }

  /** Bypasses the queue. */
  async command(isOn: boolean): Promise<void> {
    this.#wanted = isOn;
    try {
      await this.#options.drive(isOn);
      this.isOn = isOn;
    } catch (error) {
      this.isOn = null;
      throw error;
    } finally {
      // A slow command has ended after a later one, and may have undone it.
      if (this.#wanted !== isOn) await this.command(this.#wanted);
    }
  }

  /** Retries until it succeeds or another command comes. */
  switchLater(isOn: boolean, delayMs: number): void {
    const end = async (): Promise<void> => {
      // Another command has run while this one was queued.
      if (this.#cancelLater !== cancel) return;
      this.switchLater(isOn, RETRY_MS);
      const cancelRetry = this.#cancelLater;
      return this.command(isOn).then(cancelRetry);
    };
    const cancel = this.#options.after(delayMs, () => this.#inTurn(end));
    this.#cancelLater = cancel;
  }

  async #inTurn(action: () => Promise<void>): Promise<void> {
    let done: Promise<void> | undefined;
    this.#queue ??= serial();
    await this.#queue(async () => {
      if (this.#isStopped) throw new LatticeError('DEVICE_CALL_FAILED', 'The device is stopping.');
      done = action().finally(this.#options.onChange);
      await waitAtMost(this.#options.clock, WAIT_MS, done);
    });
    await done;
  }
}
