import { siblingsOf } from '../core/entry.ts';
import type { StateValue } from '../core/path.ts';
import type { ReplicaId } from '../core/version-vector.ts';
import type { DocRef } from './doc-ref.ts';

export interface ConcurrentValue {
  value: StateValue;
  replica: ReplicaId;
  stampMs: number;
}

/** A multi-value register: concurrent values are all kept until a later write replaces them. */
export class MvRegister {
  readonly #at: DocRef;
  readonly #name: string;

  constructor(at: DocRef, name: string) {
    this.#at = at;
    this.#name = name;
  }

  /** The concurrent values, latest first. More than one means a conflict. */
  values(): ConcurrentValue[] {
    const values: ConcurrentValue[] = [];
    for (const { value, replica, stampMs } of siblingsOf(this.#at.first('~', this.#name))) {
      if (value !== undefined) values.push({ value, replica, stampMs });
    }
    return values.sort((one, other) => other.stampMs - one.stampMs || (one.replica < other.replica ? 1 : -1));
  }

  set(value: StateValue): void {
    this.#at.write('~', [this.#name], value);
  }

  clear(): void {
    this.#at.write('~', [this.#name], undefined);
  }
}
