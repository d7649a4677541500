import type { LatticeError } from '../../core/errors/index.ts';

export const NOTHING_SENT =
  'No reading was sent: the run ended before one was due, or faults suppressed them all. Run longer, or set a shorter interval.\n';

/** Tracks the last error, and any authentication or certificate failure. */
export class Problems {
  readonly #refused = Promise.withResolvers<void>();
  #isFatal: () => boolean = () => false;
  last: string | undefined;
  refusal: LatticeError | undefined;

  /** Resolves on an authentication or certificate failure while `isFatal` is true; later failures may be transient. */
  refused(isFatal: () => boolean): Promise<void> {
    this.#isFatal = isFatal;
    return this.#refused.promise;
  }

  note(error: LatticeError): void {
    this.last = error.message;
    if (error.code !== 'AUTH_FAILED' && error.code !== 'CERTIFICATE_INVALID') return;
    this.refusal ??= error;
    if (this.#isFatal()) this.#refused.resolve();
  }
}
