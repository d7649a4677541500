import { ERROR_CODES, type ErrorCode, fullRemedyOf } from './codes.ts';
import { type ErrorFacts, type Part, textOf } from './facts.ts';

interface Options {
  cause?: unknown;
  exitCode?: number;
  remedy?: string;
  facts?: ErrorFacts | undefined;
}

/** An error with a code from ERROR_CODES, which also supplies the default remedy. */
export class LatticeError extends Error {
  readonly code: ErrorCode;
  /** Overrides the error code's usual exit code, for commands that were released with a different one. */
  declare readonly exitCode?: number;
  declare readonly facts?: ErrorFacts;
  readonly #remedy: string | undefined;

  constructor(code: ErrorCode, detail: string | Part[], options?: Options) {
    super(Array.isArray(detail) ? textOf(detail) : detail, options);
    this.name = 'LatticeError';
    this.code = code;
    this.#remedy = options?.remedy;
    if (options?.exitCode !== undefined) this.exitCode = options.exitCode;
    const facts = Array.isArray(detail) ? { ...options?.facts, parts: detail } : options?.facts;
    if (facts !== undefined) this.facts = facts;
  }

  get remedy(): string {
    return this.#remedy ?? ERROR_CODES[this.code].remedy;
  }

  /** Undefined if the error has its code's remedy. */
  get ownRemedy(): string | undefined {
    return this.#remedy;
  }

  toLine(): string {
    return `${this.code}: ${this.message} ${this.#remedy ?? fullRemedyOf(this.code)}`;
  }
}

/** An error about one key of a request, which the console shows at that key's field. */
export function invalidField(code: ErrorCode, field: string, fault: string, cause?: unknown): LatticeError {
  return new LatticeError(code, `${field}: ${fault}`, { cause, facts: { fields: [field], values: { fault } } });
}

/** A LatticeError's code, DISK_FULL for a full disk or quota, otherwise INTERNAL. */
export function codeOf(error: unknown): ErrorCode {
  if (error instanceof LatticeError) return error.code;
  return ['ENOSPC', 'EDQUOT'].includes(errnoOf(error) ?? '') ? 'DISK_FULL' : 'INTERNAL';
}

/** An error's facts, to spread into a response. */
export const factsOf = (error: unknown): { facts?: ErrorFacts } =>
  error instanceof LatticeError && error.facts ? { facts: error.facts } : {};

/** A Node.js error's code, such as ENOSPC. */
export function errnoOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Why a request failed. The message of `fetch` is just "fetch failed", and that of a host with several addresses is empty. */
export function fetchFaultOf(error: unknown): string {
  const cause = (error instanceof Error ? error.cause : undefined) ?? error;
  return messageOf(cause) || (errnoOf(cause) ?? messageOf(error));
}

/** `where`: a file or record. `unknown`: the unsupported feature, such as "version 2". */
export function unsupportedFormat(where: string, unknown: string): LatticeError {
  return new LatticeError('FORMAT_UNSUPPORTED', `${where} has ${unknown}.`);
}
