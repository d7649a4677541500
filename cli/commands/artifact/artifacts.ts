import { type FileHandle, open } from 'node:fs/promises';
import { resolve } from 'node:path';
import { loadOrCreateSigningKey } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { printResult, table } from '../../../core/base/command/output.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import {
  ARTIFACT_BYTES_MAX,
  artifactNameSchema,
  CHUNK_BYTES,
  checkedManifest,
  chunkHash,
  type Manifest,
  signRelease,
} from '../../../core/device/artifacts/index.ts';
import { ARTIFACTS } from '../../../core/operations/updates.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { printJson } from '../../clients/site.ts';
import { siteKeysOf } from '../../clients/site-keys.ts';

interface Options {
  data: string;
  json: boolean;
}

const UPLOADS_MAX = 4;
/** In each round, one of the commands that publish at once succeeds. */
const PUBLISH_ATTEMPTS_MAX = 100;

type PutOptions = Options & { artifact: string; file: string; label?: string; key?: string };
type Published = Pick<Manifest, 'name' | 'version' | 'root' | 'sizeBytes' | 'label'> & {
  publicKey: string;
  chunks: number;
  sent: number;
  copiesMin?: number;
};

export async function putArtifact(options: PutOptions): Promise<number> {
  return printResult(
    options.json,
    await publishArtifact(options),
    ({ name, version, sizeBytes, chunks, sent, copiesMin }) => {
      const fewest = copiesMin === undefined ? '' : `, each to at least ${copiesMin} gateways`;
      return `Published ${name}@${version}: ${sizeBytes} bytes in ${chunks} chunks, ${sent} uploaded${fewest}.`;
    },
  );
}

/** Signs a file and uploads it. Throws USAGE, UNREACHABLE, ARTIFACT_OUTDATED, ARTIFACT_STORE_FULL and others. */
export async function publishArtifact(options: PutOptions): Promise<Published> {
  const { data, file, label } = options;
  const named = partsOf(options.artifact);
  const { name } = named;
  const endpoints = loadEndpoints(resolve(data));
  const key =
    options.key === undefined ? undefined : await loadOrCreateSigningKey(resolve(options.key), { isMirrored: false });
  const contents = await openContents(file);
  try {
    const { chunks, sizeBytes } = await hashesOf(contents, file);
    let uploaded: Awaited<ReturnType<typeof upload>> | undefined;
    for (let attempt = 1; ; attempt++) {
      const version = named.version ?? (await callSite(options, ARTIFACTS.nextVersion, { params: { name } })).version;
      const manifest = { name, version, sizeBytes, ...(label === undefined ? {} : { label }) };
      const release = key
        ? signRelease(manifest, chunks, key)
        : await siteKeysOf(data).signRelease({ manifest, chunks });
      uploaded ??= await upload(endpoints, contents, chunks);
      try {
        await callSite(options, ARTIFACTS.publish, { body: release });
        const { root } = checkedManifest(release);
        return { ...manifest, root, publicKey: release.publicKey, chunks: chunks.length, ...uploaded };
      } catch (error) {
        // Another command has taken the version meanwhile.
        if (codeOf(error) !== 'ARTIFACT_OUTDATED' || named.version || attempt === PUBLISH_ATTEMPTS_MAX) throw error;
      }
    }
  } finally {
    await contents.close();
  }
}

export async function listArtifacts({ data, json, name }: Options & { name?: string }): Promise<number> {
  const all = await callSite({ data }, ARTIFACTS.list);
  const found = all.filter((one) => name === undefined || one.name === name);
  if (json) printJson(found);
  else if (found.length === 0) io().stdout.write('There are no artifacts.\n');
  else {
    const rows = found.map((one) => [
      ...[one.name, String(one.version), one.label ?? '', String(one.sizeBytes)],
      ...[new Date(one.atMs).toISOString(), `${one.publicKey.slice(0, 16)}…`],
    ]);
    io().stdout.write(`${table(['NAME', 'VERSION', 'LABEL', 'BYTES', 'CREATED', 'SIGNED BY'], rows)}\n`);
  }
  return EXIT.ok;
}

/** Exit code 1 if the signature is invalid or a chunk is lost. Throws ARTIFACT_UNKNOWN, UNREACHABLE. */
export async function verifyArtifact(options: Options & { artifact: string; publicKey?: string }): Promise<number> {
  const { data, json } = options;
  const release = await callSite(options, ARTIFACTS.release, ofRelease(options.artifact));
  const trusted = options.publicKey ?? (await siteKeysOf(data).publicKeys()).artifacts;
  const signature = signatureOf(() => checkedManifest(release, [trusted]));
  const copies = await callSite(options, ARTIFACTS.check, ofRelease(options.artifact));
  const isWhole = copies.copiesMin > 0;
  if (json) printJson({ ...signature, ...copies, isWhole });
  else {
    const rows = copies.gateways.map(({ gateway, whole }) => [gateway, whole < 0 ? 'unreachable' : String(whole)]);
    const all = `All ${copies.chunks} chunks have at least ${copies.copiesMin} intact replicas.`;
    const lines = [
      signature.isSigned ? 'The signature is valid.' : `INVALID SIGNATURE: ${signature.reason}`,
      isWhole ? all : 'CHUNKS ARE LOST: upload the same file again.',
      table(['GATEWAY', 'INTACT CHUNKS'], rows),
    ];
    io().stdout.write(`${lines.join('\n')}\n`);
  }
  return signature.isSigned && isWhole ? EXIT.ok : EXIT.failed;
}

export async function removeArtifact({ data, json, artifact }: Options & { artifact: string }): Promise<number> {
  if (!artifact.includes('@')) throw new LatticeError('USAGE', 'Specify the version to remove: NAME@VERSION.');
  await callSite({ data }, ARTIFACTS.release, ofRelease(artifact));
  await callSite({ data }, ARTIFACTS.remove, ofRelease(artifact));
  return printResult(json, { removed: artifact }, `Removed ${artifact}; its chunks are deleted after an hour.`);
}

/** Prints the public key that devices must trust. Throws REFUSED_FOR_SAFETY if other users can read the private key. */
export async function showArtifactKey(options: Options & { file?: string }): Promise<number> {
  const publicKey =
    options.file === undefined
      ? (await siteKeysOf(options.data).publicKeys()).artifacts
      : (await loadOrCreateSigningKey(resolve(options.file), { isMirrored: false })).publicKey;
  return printResult(options.json, { publicKey }, publicKey);
}

async function openContents(file: string): Promise<FileHandle> {
  try {
    return await open(file);
  } catch (cause) {
    throw new LatticeError('USAGE', `${file} cannot be read: ${messageOf(cause)}.`, { cause });
  }
}

async function hashesOf(contents: FileHandle, file: string): Promise<{ chunks: string[]; sizeBytes: number }> {
  const { size: sizeBytes } = await contents.stat();
  if (sizeBytes === 0 || sizeBytes > ARTIFACT_BYTES_MAX) {
    throw new LatticeError('USAGE', `${file} has ${sizeBytes} bytes; the size must be 1 to ${ARTIFACT_BYTES_MAX}.`);
  }
  const chunks: string[] = [];
  for (let at = 0; at < sizeBytes; at += CHUNK_BYTES) chunks.push(chunkHash(await chunkAt(contents, at)));
  return { chunks, sizeBytes };
}

async function chunkAt(contents: FileHandle, position: number): Promise<Uint8Array<ArrayBuffer>> {
  const chunk = new Uint8Array(CHUNK_BYTES);
  let length = 0;
  for (;;) {
    const { bytesRead } = await contents.read(chunk, length, CHUNK_BYTES - length, position + length);
    length += bytesRead;
    if (bytesRead === 0 || length === CHUNK_BYTES) return chunk.subarray(0, length);
  }
}

async function upload(
  endpoints: Endpoints,
  contents: FileHandle,
  chunks: string[],
): Promise<{ sent: number; copiesMin?: number }> {
  const answer = await callGateways(endpoints, ARTIFACTS.lacking, { body: { chunks } });
  const lacking = [...new Set(answer.chunks)];
  const copies: number[] = [];
  const next = lacking.values();
  const work = async (): Promise<void> => {
    for (const chunk of next) {
      const body = await chunkAt(contents, chunks.indexOf(chunk) * CHUNK_BYTES);
      copies.push((await callGateways(endpoints, ARTIFACTS.upload, { params: { chunk }, body })).copies);
    }
  };
  await Promise.all(Array.from({ length: UPLOADS_MAX }, work));
  return { sent: lacking.length, ...(copies.length === 0 ? {} : { copiesMin: Math.min(...copies) }) };
}

/** NAME or NAME@VERSION. Throws USAGE. */
export function partsOf(artifact: string): { name: string; version?: number } {
  const [name = '', version] = artifact.split('@');
  if (artifactNameSchema.safeParse(name).success) {
    if (version === undefined) return { name };
    if (/^[1-9]\d{0,9}$/.test(version)) return { name, version: Number(version) };
  }
  throw new LatticeError('USAGE', `"${artifact}" is neither NAME nor NAME@VERSION.`);
}

function ofRelease(artifact: string): { params: { name: string; version: number | string } } {
  return { params: { version: 'newest', ...partsOf(artifact) } };
}

function signatureOf(check: () => Manifest): { isSigned: boolean; reason?: string } {
  try {
    check();
    return { isSigned: true };
  } catch (error) {
    return { isSigned: false, reason: messageOf(error) };
  }
}
