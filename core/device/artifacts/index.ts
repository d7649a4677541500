export {
  ARTIFACT_BYTES_MAX,
  ARTIFACT_VERSION_MAX,
  artifactNameSchema,
  artifactVersionSchema,
  CHUNK_BYTES,
  checkedManifest,
  hashSchema,
  type Manifest,
  type Release,
  releaseSchema,
  resignRelease,
  signRelease,
  siteArtifactKey,
} from './manifest.ts';
export { chunkHash, treeRoot } from './tree.ts';
