import { brotliCompressSync, constants } from 'node:zlib';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { BODY_BYTES_MAX, packSections, unpackSections } from '../../../core/hub/envelope.ts';

it('reads back each form, and uses Brotli only where that is smaller', () => {
  const random = seededRandom(1);
  const forms = new Set<number | undefined>();
  for (let length = 0; length < 3_000; length += 37) {
    const sections = [{ kind: 3, body: Buffer.from(Array.from({ length }, () => random.below(20))) }];
    const packed = packSections(sections);
    expect(packed.length).toBeLessThanOrEqual(length + 5);
    expect(unpackSections(packed)).toEqual(sections);
    forms.add(packed[0]);
  }
  expect([...forms].sort()).toEqual([0, 1, 2]);
});

it('refuses Brotli that expands beyond the limit', () => {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 1 };
  const packed = brotliCompressSync(Buffer.alloc(BODY_BYTES_MAX + 1), { params });
  expect(() => unpackSections(Buffer.concat([Buffer.of(2), packed]))).toThrow(/larger than/);
});
