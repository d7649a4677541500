import type { LatticeError } from '../../core/errors/index.ts';

/** The last thing that went wrong, and whether a broker refused the credentials or has an invalid certificate. */
export class Problems {
  readonly #refused = Promise.withResolvers<void>();
  #isFatal: () => boolean = () => false;
  last: string | undefined;
  refusal: LatticeError | undefined;

  /** Resolves when credentials are refused while isFatal holds: later a broker that is up may have its own reasons. */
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
