import { syncBuiltinESMExports } from 'node:module';

/** Replaces properties, also those of Node's modules. Unlike Vitest's spies, it does not record the millions of calls. */
export class Patches {
  readonly #originals: [object, string, unknown][] = [];

  assign<T extends object>(target: T, replacements: Partial<T>): void {
    for (const name of Object.keys(replacements)) this.#originals.unshift([target, name, Reflect.get(target, name)]);
    Object.assign(target, replacements);
    syncBuiltinESMExports();
  }

  undo(): void {
    for (const [target, name, value] of this.#originals.splice(0)) Reflect.set(target, name, value);
    syncBuiltinESMExports();
  }
}
