import { LatticeError } from '../../core/base/errors/index.ts';

export const NOTHING_SENT =
  "No reading was sent: the run ended before one was due, faults suppressed them all, or a model's read() returned nothing. Run longer, or set a shorter interval.\n";

/** Tracks the last error, any authentication or certificate failure, and the first exception of a model. */
export class Problems {
  readonly #refused = Promise.withResolvers<void>();
  #isFatal: () => boolean = () => false;
  last: string | undefined;
  refusal: LatticeError | undefined;
  failure: LatticeError | undefined;

  /** Resolves on a model's exception, or an authentication or certificate failure while `isFatal` is true; later failures may be transient. */
  refused(isFatal: () => boolean): Promise<void> {
    this.#isFatal = isFatal;
    return this.#refused.promise;
  }

  note(error: LatticeError): void {
    this.last = error.message;
    if (error.code === 'DEVICE_CODE_FAILED' || !(error instanceof LatticeError)) {
      this.failure ??= error;
      this.#refused.resolve();
    }
    if (error.code !== 'AUTH_FAILED' && error.code !== 'CERTIFICATE_INVALID') return;
    this.refusal ??= error;
    if (this.#isFatal()) this.#refused.resolve();
  }
}
