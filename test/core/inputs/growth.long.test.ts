import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { allocatedBytes } from '../../support/allocated.ts';
import { SEED } from '../../support/seed.ts';
import { grown, TARGETS } from './growth.ts';

const ROUNDS = Number(process.env['LATTICE_FUZZ_ROUNDS'] ?? 1);
const ALLOCATED = { base: 8_000_000, perByte: 2_000 };

test(`parsers allocate in proportion to their input (seed ${SEED})`, { timeout: ROUNDS * 60_000 }, async () => {
  const pick = fc.noBias(fc.nat());
  const samples = await fc.sample(fc.tuple(pick, pick, pick), ROUNDS * TARGETS.length);
  const excessive = samples.flatMap((picks, run) => {
    const { name, texts, open } = TARGETS[run % TARGETS.length]!;
    const [read, inputs] = [
      open(),
      texts.map((text) => grown(text, picks, name === 'expression' ? 450 : name === 'template' ? 4_000 : 8_000)),
    ];
    const bytes = allocatedBytes(() => {
      for (const [nth, input] of inputs.entries()) {
        try {
          read(input, nth);
        } catch (error) {
          if (!(error instanceof LatticeError)) throw error;
        }
      }
    });
    return bytes > ALLOCATED.base + ALLOCATED.perByte * inputs.join().length ? `${name} ${picks}: ${bytes} bytes` : [];
  });
  expect(excessive).toEqual([]);
});
