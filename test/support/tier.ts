/** Set by `npm run test:full`. */
export const IS_FULL: boolean = process.env['LATTICE_TEST_FULL'] === '1';

/** The titles that run outside `npm run test:full`: a test or suite with `[full]` in its title is left to that, unless `-t` selects it. */
export const UNMARKED: RegExp = /^(?!.*\[full\])/s;

/** Seeds, sizes or variants: `few` in `npm test` and `.ci/run`, and `all` in `npm run test:full`. */
export function sweep<T>(few: T, all: T): T {
  return IS_FULL ? all : few;
}

/** The cases of a table: the first one, and all of them in `npm run test:full`. */
export function firstOf<T>(all: readonly T[]): readonly T[] {
  return sweep(all.slice(0, 1), all);
}

/** The number of a property's random cases: `all` in `npm run test:full`, and otherwise a fifth, between 10 and 200. */
export function cases(all: number): number {
  return sweep(Math.min(all, 200, Math.max(10, Math.ceil(all / 5))), all);
}
