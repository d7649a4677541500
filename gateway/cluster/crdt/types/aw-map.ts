import { isThere } from '../core/state.ts';
import { AwSet } from './aw-set.ts';
import type { DocRef } from './doc-ref.ts';
import { LwwRegister } from './lww-register.ts';
import { MvRegister } from './mv-register.ts';
import { PnCounter } from './pn-counter.ts';
import { WindowCells } from './window-cells.ts';

/**
 * An add-wins map of registers, sets, counters, statistics and nested maps. Deleting a key removes the observed values under it;
 * a concurrent write survives and keeps the key.
 */
export class AwMap {
  readonly #at: DocRef;

  constructor(at: DocRef) {
    this.#at = at;
  }

  keys(): string[] {
    const keys = new Set<string>();
    for (const { first, rest } of this.#at.below()) if (isThere(first)) keys.add(rest[0] as string);
    return [...keys].sort();
  }

  register(name: string): LwwRegister {
    return new LwwRegister(this.#at, name);
  }

  multiValue(name: string): MvRegister {
    return new MvRegister(this.#at, name);
  }

  set(name: string): AwSet {
    return new AwSet(this.#at, name);
  }

  counter(name: string): PnCounter {
    return new PnCounter(this.#at, name);
  }

  windows(name: string): WindowCells {
    return new WindowCells(this.#at, name);
  }

  map(name: string): AwMap {
    return new AwMap(this.#at.at(name));
  }

  delete(name: string): void {
    for (const kind of ['=', '~', '+', '#', '%'] as const) this.#at.write(kind, [name], undefined);
    this.#at.at(name).clear();
  }
}
