import { isDeepStrictEqual } from 'node:util';
import type { DeviceFacts } from '../../../../core/protocol/index.ts';

type Declared = Pick<DeviceFacts, 'area' | 'model' | 'firmware'>;

export interface Descriptions {
  of(device: string): Declared;
  /** Returns a function that unsubscribes. */
  onChange(listener: (device: string) => void): () => void;
}

/** Remembers what devices declare of themselves, to report changes. It does nothing until a rule or silence first asks. */
export class DeclaredFacts {
  readonly #source: Descriptions | undefined;
  readonly #listener: (device: string, before: Declared) => void;
  /** At most one entry for each device. */
  readonly #known = new Map<string, Declared>();
  #unsubscribe: (() => void) | undefined;

  constructor(source: Descriptions | undefined, listener: (device: string, before: Declared) => void) {
    [this.#source, this.#listener] = [source, listener];
  }

  of(device: string): Declared {
    this.#unsubscribe ??= this.#source?.onChange((changed) => {
      const before = this.#known.get(changed);
      this.#known.delete(changed);
      if (before && !isDeepStrictEqual(before, this.of(changed))) this.#listener(changed, before);
    });
    return this.#known.getOrInsertComputed(device, () => {
      const { area, model, firmware } = this.#source?.of(device) ?? {};
      return { area, model, firmware };
    });
  }

  stop(): void {
    this.#unsubscribe?.();
  }
}
