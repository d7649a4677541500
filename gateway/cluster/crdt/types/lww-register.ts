import type { StateValue } from '../core/path.ts';
import type { DocRef } from './doc-ref.ts';

/** A last-writer-wins register: every replica keeps the value with the greatest (timestamp, replica). */
export class LwwRegister {
  readonly #at: DocRef;
  readonly #name: string;

  constructor(at: DocRef, name: string) {
    this.#at = at;
    this.#name = name;
  }

  get value(): StateValue | undefined {
    return this.#at.first('=', this.#name)?.value;
  }

  /** When it was written, by the hybrid logical clock of the writer. */
  get stampMs(): number | undefined {
    return this.#at.first('=', this.#name)?.stampMs;
  }

  set(value: StateValue): void {
    this.#at.write('=', [this.#name], value);
  }

  clear(): void {
    this.#at.write('=', [this.#name], undefined);
  }
}
