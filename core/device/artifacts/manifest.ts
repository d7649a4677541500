import { hkdfSync } from 'node:crypto';
import { z } from 'zod';
import { isSignedBy, type SigningKey, signingKeyOfSeed } from '../../auth/index.ts';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { isMeshName } from '../../protocol/index.ts';
import { treeRoot } from './tree.ts';

/** The size of every chunk but the last. It limits the loss from a dropped connection, and a gateway's memory per download. */
export const CHUNK_BYTES = 256 * 1024;
/** The chunk hashes must fit in one value of the cluster's KV store. */
export const ARTIFACT_BYTES_MAX = 512 * 1024 * 1024;
export const ARTIFACT_VERSION_MAX = 9_999_999_999;

export const hashSchema = z.string().regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits');
export const artifactNameSchema = z
  .string()
  .refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
export const artifactVersionSchema = z.int().min(1).max(ARTIFACT_VERSION_MAX);

/** The signed description of an artifact. */
export const manifestSchema = z.object({
  name: artifactNameSchema,
  /** Increases with each release; devices refuse downgrades. */
  version: artifactVersionSchema,
  /** A human-readable version. */
  label: z.string().max(64).exactOptional(),
  sizeBytes: z.int().min(1).max(ARTIFACT_BYTES_MAX),
  chunkBytes: z.literal(CHUNK_BYTES),
  /** The Merkle root of the chunk hashes; see treeRoot. */
  root: hashSchema,
});
export type Manifest = z.infer<typeof manifestSchema>;

/** An artifact's metadata: the manifest's signed text, and the chunk hashes, which are verified against its root. */
export const releaseSchema = z
  .strictObject({
    manifest: z.string().max(1_024),
    signature: z.string().max(256),
    publicKey: hashSchema,
    chunks: z
      .array(hashSchema)
      .min(1)
      .max(Math.ceil(ARTIFACT_BYTES_MAX / CHUNK_BYTES)),
  })
  .meta({ id: 'Release' });
export type Release = z.infer<typeof releaseSchema>;

/** Domain separation: a signature over anything else is not valid for a manifest. */
const CONTEXT = 'lattice artifact\n';

export function signRelease(
  manifest: Omit<Manifest, 'root' | 'chunkBytes'>,
  chunks: string[],
  key: SigningKey,
): Release {
  const whole: Manifest = manifestSchema.parse({ ...manifest, chunkBytes: CHUNK_BYTES, root: treeRoot(chunks) });
  const text = JSON.stringify(whole);
  return { manifest: text, signature: key.sign(CONTEXT + text), publicKey: key.publicKey, chunks };
}

/** The same release with the signature of another key. Throws as checkedManifest if its own signature is invalid. */
export function resignRelease(release: Release, key: SigningKey): Release {
  checkedManifest(release);
  return { ...release, signature: key.sign(CONTEXT + release.manifest), publicKey: key.publicKey };
}

/** Verifies a release against trustedKeys or, without them, against its own public key. Throws ARTIFACT_UNTRUSTED, ARTIFACT_INVALID. */
export function checkedManifest(release: Release, trustedKeys?: readonly string[]): Manifest {
  const { manifest: text, signature, publicKey, chunks } = release;
  if (trustedKeys !== undefined && !trustedKeys.includes(publicKey)) {
    throw new LatticeError('ARTIFACT_UNTRUSTED', `The signing key ${publicKey.slice(0, 16)}… is not trusted.`);
  }
  if (!isSignedBy(publicKey, CONTEXT + text, signature)) {
    throw new LatticeError('ARTIFACT_UNTRUSTED', 'The signature does not match the manifest.');
  }
  const manifest = parsed(text);
  if (chunks.length !== Math.ceil(manifest.sizeBytes / CHUNK_BYTES) || treeRoot(chunks) !== manifest.root) {
    throw new LatticeError('ARTIFACT_INVALID', 'The chunks do not match the signed manifest.');
  }
  return manifest;
}

function parsed(text: string): Manifest {
  try {
    return manifestSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new LatticeError('ARTIFACT_INVALID', `The manifest is invalid: ${messageOf(cause)}`, { cause });
  }
}

export function siteArtifactKey(siteKey: string): SigningKey {
  return signingKeyOfSeed(Buffer.from(hkdfSync('sha256', siteKey, '', 'lattice artifacts', 32)));
}
