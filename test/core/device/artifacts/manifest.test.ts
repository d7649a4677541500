import { expect, it } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { codeOf } from '../../../../core/base/errors/index.ts';
import {
  CHUNK_BYTES,
  checkedManifest,
  chunkHash,
  signRelease,
  siteArtifactKey,
} from '../../../../core/device/artifacts/index.ts';

const KEY = createSigningKey();
const CHUNKS = ['one', 'two', 'three'].map((text) => chunkHash(Buffer.from(text)));
const RELEASE = signRelease({ name: 'shim', version: 3, sizeBytes: 2 * CHUNK_BYTES + 5 }, CHUNKS, KEY);

const codeThrown = (act: () => unknown): string => {
  try {
    act();
  } catch (error) {
    return codeOf(error);
  }
  return 'none';
};

it('accepts a manifest signed by a trusted key', () => {
  expect(checkedManifest(RELEASE, [KEY.publicKey])).toMatchObject({ name: 'shim', version: 3 });
  expect(checkedManifest(RELEASE)).toMatchObject({ name: 'shim' });
});

it('refuses another key, a changed manifest, and chunks that were not signed', () => {
  const other = createSigningKey();
  expect(codeThrown(() => checkedManifest(RELEASE, [other.publicKey]))).toBe('ARTIFACT_UNTRUSTED');
  const claimed = { ...RELEASE, publicKey: other.publicKey };
  expect(codeThrown(() => checkedManifest(claimed, [other.publicKey]))).toBe('ARTIFACT_UNTRUSTED');
  const raised = { ...RELEASE, manifest: RELEASE.manifest.replace('"version":3', '"version":4') };
  expect(codeThrown(() => checkedManifest(raised, [KEY.publicKey]))).toBe('ARTIFACT_UNTRUSTED');
  const swapped = { ...RELEASE, chunks: CHUNKS.toReversed() };
  expect(codeThrown(() => checkedManifest(swapped, [KEY.publicKey]))).toBe('ARTIFACT_INVALID');
  expect(codeThrown(() => checkedManifest({ ...RELEASE, chunks: CHUNKS.slice(0, 2) }))).toBe('ARTIFACT_INVALID');
});

it('has one key for a site', () => {
  expect(siteArtifactKey('a secret of a site').publicKey).toBe(siteArtifactKey('a secret of a site').publicKey);
  expect(siteArtifactKey('another secret').publicKey).not.toBe(siteArtifactKey('a secret of a site').publicKey);
});
