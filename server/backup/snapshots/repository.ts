import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { LatticeError, unsupportedFormat } from '../../../core/base/errors/index.ts';
import { CIPHER_OVERHEAD_BYTES, type EncryptionKey } from '../../../core/base/files/index.ts';
import { prefixOf } from '../../../gateway/jobs/backups/index.ts';
import { MANIFEST_VERSION, type Manifest, manifestSchema, type Ref, refsOf } from './manifest.ts';
import type { Target } from './target.ts';

/*
 * Files are named KEY-HASH.KIND. KEY is `plain` or the start of the encryption key's id; files of other keys are ignored. HASH is the
 * SHA-256 of the contents. With a key, HASH is their HMAC, and the file is one AES-GCM message. KIND is `data` for an object.
 *
 * A manifest lists a snapshot's objects. It is written after them in two copies, of KIND `snapshot` and then `mirror`, and removal goes in
 * the opposite order. So a truncated `snapshot` without a `mirror` is an interrupted write. Other damage is repaired from the intact copy,
 * or reported if there is none.
 */
const NAME = /^(plain|[0-9a-f]{8})-([0-9a-f]{32})\.(data|snapshot|mirror)(\..*(?:tmp|partial))?$/;
const COPIES = ['snapshot', 'mirror'];
const CONTEXT = Buffer.from('lattice-snapshot');

export const unzip = (bytes: Buffer): string => gunzipSync(bytes, { maxOutputLength: 2 ** 28 }).toString();

/** The name prefixes of the manifest files among `names`. Each prefix identifies an encryption key, or is `plain`; see `prefixOf`. */
export function keysIn(names: Iterable<string>): Set<string> {
  return new Set([...names].flatMap((name) => (/\.(snapshot|mirror)$/.test(name) && NAME.exec(name)?.[1]) || []));
}

/**
 * The snapshots at a backup destination that use the same encryption key, or none. Change them only while holding the destination's lock
 * (`withLock`).
 */
export class Repository {
  /** Newest first. */
  snapshots: Manifest[] = [];
  /** The file names of manifests without an intact copy. */
  readonly unreadable: string[] = [];
  /** The result of `Target.newerFolders`, if the repository was opened for a restore. */
  newerFolders: string[] = [];
  addedBytes = 0;
  readonly target: Target;
  readonly #key: EncryptionKey | undefined;
  readonly #hashes = new Map<Manifest, string>();
  readonly #repairs = new Map<string, Buffer>();
  /** Whether each object is intact. An object that a snapshot refers to is assumed to be intact until it is read. */
  readonly #isIntact = new Map<string, boolean>();
  #sizes = new Map<string, number>();

  constructor(target: Target, key: EncryptionKey | undefined) {
    this.target = target;
    this.#key = key;
  }

  /** Reads the snapshots' manifests from the target. Rejects with FORMAT_UNSUPPORTED if one has an unknown format version. */
  async load(): Promise<this> {
    this.#sizes = await this.target.list();
    for (const hash of new Set(
      this.#files().flatMap(({ hash, kind, isPartial }) => (kind === 'data' || isPartial ? [] : hash)),
    )) {
      const copies = await Promise.all(COPIES.map((kind) => this.#read(hash, kind)));
      const bytes = copies.find(Boolean);
      if (bytes === undefined) {
        if (this.#sizes.has(this.#name(hash, 'mirror'))) this.unreadable.push(this.#name(hash, '*'));
        continue;
      }
      const { data } = manifestSchema.safeParse(JSON.parse(unzip(bytes)));
      if (!data) throw unsupportedFormat(this.target.title, `a snapshot of a version above ${MANIFEST_VERSION}`);
      this.#hashes.set(data, hash);
      for (const [at, kind] of COPIES.entries()) if (!copies[at]) this.#repairs.set(this.#name(hash, kind), bytes);
    }
    this.snapshots = [...this.#hashes.keys()].sort((a, b) => b.number - a.number);
    for (const { hash } of this.snapshots.flatMap(refsOf)) this.#isIntact.set(hash, true);
    for (const hash of this.snapshots[0]?.damaged ?? []) this.#isIntact.set(hash, false);
    return this;
  }

  /** Whether the object is there, as far as is known without reading it. */
  has({ hash, bytes }: Ref, sizes = this.#sizes): boolean {
    const size = bytes + (this.#key ? CIPHER_OVERHEAD_BYTES : 0);
    return this.#isIntact.get(hash) === true && sizes.get(this.#name(hash, 'data')) === size;
  }

  stateOf(snapshot: Manifest): 'complete' | 'incomplete' | 'damaged' {
    if (!refsOf(snapshot).every((ref) => this.has(ref))) return 'damaged';
    return snapshot.missing.length > 0 ? 'incomplete' : 'complete';
  }

  /** Undefined if the object is missing or damaged. */
  async get({ hash }: Ref): Promise<Buffer | undefined> {
    const bytes = await this.#read(hash, 'data');
    this.#isIntact.set(hash, bytes !== undefined);
    return bytes;
  }

  /** Stores `bytes` as an object, unless the target has it already. A copy left by an interrupted backup is verified before reuse. */
  async put(bytes: Buffer): Promise<Ref> {
    const ref = { hash: this.#hashOf(bytes), bytes: bytes.length };
    if (!this.has(ref) && !(await this.get(ref))) await this.#write(this.#name(ref.hash, 'data'), bytes);
    this.#isIntact.set(ref.hash, true);
    return ref;
  }

  /** Resolves with the number of copies written. */
  async repairManifests(): Promise<number> {
    for (const [name, bytes] of this.#repairs) await this.#write(name, bytes);
    return this.#repairs.size;
  }

  async commit(manifest: Manifest): Promise<void> {
    const bytes = gzipSync(JSON.stringify(manifest));
    const hash = this.#hashOf(bytes);
    for (const kind of COPIES) await this.#write(this.#name(hash, kind), bytes);
    const sizes = await this.target.list();
    if (COPIES.map((kind) => this.#name(hash, kind)).some((name) => sizes.get(name) !== this.#sizes.get(name)))
      throw new LatticeError('BACKUP_FAILED', `${this.target.title} did not keep the snapshot's manifest.`);
    this.#hashes.set(manifest, hash);
    this.snapshots = [manifest, ...this.snapshots].sort((a, b) => b.number - a.number);
  }

  filesOf(manifest: Manifest): string[] {
    const copies = COPIES.map((kind) => this.#name(this.#hashes.get(manifest) as string, kind));
    return [...copies, ...refsOf(manifest).map(({ hash }) => this.#name(hash, 'data'))];
  }

  /** Removes these snapshots, then all files that no other needs. It removes nothing while a manifest is unreadable. */
  async prune(surplus: readonly Manifest[]): Promise<number> {
    if (this.unreadable.length > 0) return 0;
    this.snapshots = this.snapshots.filter((one) => !surplus.includes(one));
    const needed = new Set(
      this.snapshots.flatMap((one) => [this.#hashes.get(one), ...refsOf(one).map(({ hash }) => hash)]),
    );
    const unused = this.#files().filter(({ hash, isPartial }) => isPartial || !needed.has(hash));
    for (const kind of ['mirror', 'snapshot', 'data'])
      for (const file of unused) if (file.kind === kind) await this.target.remove(file.name);
    return surplus.length;
  }

  #files() {
    return [...this.#sizes.keys()].flatMap((name) => {
      const [, prefix, hash = '', kind, suffix] = NAME.exec(name) ?? [];
      return prefix === prefixOf(this.#key) ? { name, hash, kind, isPartial: suffix !== undefined } : [];
    });
  }

  #name(hash: string, kind: string): string {
    return `${prefixOf(this.#key)}-${hash}.${kind}`;
  }

  #hashOf(bytes: Buffer): string {
    return (this.#key?.createHmac() ?? createHash('sha256')).update(bytes).digest('hex').slice(0, 32);
  }

  async #read(hash: string, kind: string): Promise<Buffer | undefined> {
    const name = this.#name(hash, kind);
    const stored = this.#sizes.has(name) ? await this.target.read(name) : undefined;
    const bytes = stored && this.#key ? this.#key.decrypt(stored, CONTEXT) : stored;
    return bytes && this.#hashOf(bytes) === hash ? bytes : undefined;
  }

  async #write(name: string, bytes: Buffer): Promise<void> {
    const stored = this.#key?.encrypt(bytes, CONTEXT) ?? bytes;
    // Records the name before writing, so that `prune` also removes what a failed write leaves behind.
    this.#sizes.set(name, -1);
    await this.target.write(name, stored);
    this.#sizes.set(name, stored.length);
    this.addedBytes += stored.length;
  }
}
