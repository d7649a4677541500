import * as fc from 'fast-check';

/** The seed of all random tests. It is fixed, so that a new failure comes from a code change. `LATTICE_TEST_SEED` overrides it. */
export const SEED: number = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
if (!Number.isSafeInteger(SEED)) throw new Error('LATTICE_TEST_SEED must be a whole number.');

// As a setup file, this seeds every property that names no seed of its own.
fc.configureGlobal({ seed: SEED });
