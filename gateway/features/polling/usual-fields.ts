import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Poll } from '../../../core/inputs/polling/index.ts';
import { PAYLOAD_LIMITS } from '../../../core/protocol/index.ts';

/** Matches generic fields, such as `status` or `uptime`, which error responses have too and which therefore are no measurements. */
const ENVELOPE =
  /(?:^|[._])(?:err(?:ors?|no)?|(?:status|error)?code?|status|success|ok|result|message|msg|reason|detail|id|name|version|(?:up)?time(?:stamp)?|retry(?:_?(?:after|in))?|busy|ready|booting|starting|loading)(?:\.value)?$/i;

/** Recognizes a response such as `{"error":"busy"}`, which many devices send with the status 200. */
export class UsualFields {
  readonly #names = new Set<string>();

  /** `known` are the device's fields from before this gateway polled it. */
  constructor(known: Poll['values']) {
    this.#learn(known);
  }

  /** The failure, if the response has none of the measurements of earlier ones. */
  faultOf({ values, payload }: Poll): LatticeError | undefined {
    if (payload === undefined) return undefined;
    const names = Object.keys(values);
    if (this.#names.size === 0 || names.some((name) => this.#names.has(name))) return this.#learn(values);
    const [usual, found] = [[...this.#names], names].map((list) => list.slice(0, 3).join(', '));
    const advice = 'If that is intended, set its URL again with `lattice device set`';
    return new LatticeError(
      'POLL_FAILED',
      `The response has none of its usual fields (${usual}), but ${found}. ${advice}.`,
    );
  }

  #learn(values: Poll['values']): undefined {
    for (const [name, value] of Object.entries(values))
      if (typeof value !== 'string' && !ENVELOPE.test(name) && this.#names.size < PAYLOAD_LIMITS.fieldsMax)
        this.#names.add(name);
  }
}
