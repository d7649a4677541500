import { EventEmitter } from 'node:events';
import { errnoOf, type LatticeError } from '../core/base/errors/index.ts';
import { systemClock, waitAtMost } from '../core/base/time/index.ts';
import type { Connection, Events } from './types.ts';

const FIRST_ATTEMPT_MS = 5_000;

/** Whether retrying cannot help. A certificate's dates are no such reason: a machine without a clock starts in the past. */
function isFatal({ code, cause }: LatticeError, isCaProven: boolean): boolean {
  const isDate = ['CERT_NOT_YET_VALID', 'CERT_HAS_EXPIRED'].includes(errnoOf(cause) ?? '');
  return code === 'AUTH_FAILED' || (code === 'CERTIFICATE_INVALID' && !isDate && !isCaProven);
}

/** Turns a client's connection attempts into the outcome of `connect` or `subscribe`, and afterwards into events. */
export class ConnectionState {
  readonly #emitter = new EventEmitter();
  readonly #attempted = Promise.withResolvers<void>();
  readonly #returned = Promise.withResolvers<void>();
  #attemptsLeft = 0;
  #fatal: LatticeError | undefined;
  /** The error codes reported since the client was last online. */
  readonly #reported = new Set<string>();
  isOnline = false;
  /** Whether an earlier run connected with this CA. A wrong certificate then means that another server has the site's old address. */
  isCaProven = false;

  online(broker: string): void {
    this.isOnline = true;
    this.#fatal = undefined;
    this.#reported.clear();
    this.emit('online', broker);
    this.#attempted.resolve();
  }

  offline(error: LatticeError): void {
    this.isOnline = false;
    if (isFatal(error, this.isCaProven)) this.#fatal = error;
    if (!this.#reported.has(error.code)) this.emit('offline', error);
    this.#reported.add(error.code);
    if (--this.#attemptsLeft <= 0) this.#attempted.resolve();
  }

  /** Listeners run in a later turn, so that the caller can add them first, and one that throws cannot disturb the client. */
  emit<Name extends keyof Events>(event: Name, argument: Name extends 'online' ? string : LatticeError): void {
    const deliver = (): void => {
      const isHeard = this.#emitter.emit(event, argument);
      // An exception in the user's own code, or readings that a session has missed, must not go unnoticed.
      if (!isHeard && typeof argument !== 'string' && /^(DEVICE_CODE_FAILED|SESSION)/.test(argument.code))
        process.emitWarning(argument.message, { code: argument.code });
    };
    void this.#returned.promise.then(() => setImmediate(deliver));
  }

  /** Returns the client once it is online or all `attempts` have failed. Closes it and rejects if it was refused. */
  async first<Client extends { close(): Promise<unknown> }>(
    client: Client,
    attempts: number,
  ): Promise<Client & Connection> {
    this.#attemptsLeft = attempts;
    await waitAtMost(systemClock, FIRST_ATTEMPT_MS, this.#attempted.promise);
    const fatal = this.#fatal;
    if (fatal !== undefined) {
      await client.close();
      throw fatal;
    }
    this.#returned.resolve();
    const listen = (method: 'on' | 'off') => ({
      value: (event: string, listener: () => void) => this.#emitter[method](event, listener) && client,
    });
    const members = { on: listen('on'), off: listen('off'), isOnline: { get: () => this.isOnline, enumerable: true } };
    return Object.defineProperties(client, members) as Client & Connection;
  }
}
