import fc from 'fast-check';

/** The same on every run, so that a failure follows from a change. `LATTICE_TEST_SEED` tries other cases. */
export const SEED: number = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
if (!Number.isSafeInteger(SEED)) throw new Error('LATTICE_TEST_SEED must be a whole number.');

// As a setup file, this seeds every property that names no seed of its own.
fc.configureGlobal({ seed: SEED });
