import type { LatticeError } from '../../core/errors/index.ts';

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
