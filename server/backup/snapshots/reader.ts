import { rm } from 'node:fs/promises';
import { type Progress, progressOf } from '../../../core/base/command/progress.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { partOf } from '../../../core/clients/store-client/index.ts';
import { storeLimitsSchema } from '../../../store/config.ts';
import { type Engine, mergeStore, openEngine, restoreFiles, type Series } from '../../../store/engine/index.ts';
import { Completeness } from '../../../store/group/completeness.ts';
import { type BackupRecord, migratedRecords, opened, recordSchema } from '../archive.ts';
import { isDamaged } from './copy.ts';
import { bytesOf, type Manifest, type Ref, refsOf } from './manifest.ts';
import { type Repository, unzip } from './repository.ts';

type Store = Manifest['stores'][number];
export interface ReadOptions {
  allowDamaged?: boolean;
  dryRun?: boolean;
  progress?: boolean;
}

const MERGE_LIMITS = { headBytesMax: 8 * 1024 * 1024, cacheBytesMax: 8 * 1024 * 1024 };
const sizeOf = (...stores: Store[]): number => bytesOf(refsOf({ state: [], stores }));

/** Reads one snapshot. Its methods reject with BACKUP_DAMAGED. */
export class SnapshotReader {
  readonly missing: string[];
  readonly #repository: Repository;
  readonly #manifest: Manifest;
  readonly #options: ReadOptions;
  readonly #progress: Progress;
  #doneBytes = 0;

  constructor(repository: Repository, manifest: Manifest, options: ReadOptions) {
    [this.#repository, this.#manifest, this.#options] = [repository, manifest, options];
    this.#progress = progressOf(options.dryRun ? 'Verifying' : 'Restoring', options);
    this.missing = [...manifest.missing];
  }

  records(recoveryKeys: readonly EncryptionKey[] = []): AsyncGenerator<BackupRecord> {
    return migratedRecords(opened(this.storedRecords(), recoveryKeys));
  }

  async *storedRecords(): AsyncGenerator<BackupRecord> {
    for (const ref of this.#manifest.state)
      for (const line of unzip(await this.#require(ref)).split('\n'))
        if (line) yield recordSchema.parse(JSON.parse(line));
  }

  async verifyStores(): Promise<void> {
    for (const { catalogue, files } of this.#manifest.stores) {
      await this.#require(catalogue);
      for (const piece of files.flatMap(({ pieces }) => pieces)) await this.#piece(piece);
    }
  }

  /**
   * Restores the time-series store. If the snapshot holds several replicated stores, restores the largest one's files, preferring an
   * undamaged store, and then adds the points that only the other stores have.
   */
  async restoreStore(dataDir: string): Promise<void> {
    const { stores, group } = this.#manifest;
    const damageOf = ({ files }: Store): number => Number(files.some(isDamaged));
    const [first, ...others] = stores.toSorted((a, b) => damageOf(a) - damageOf(b) || sizeOf(b) - sizeOf(a));
    if (first === undefined) return;
    await this.#write(dataDir, first);
    const [merged, otherDir] = [[first.name], `${dataDir}.merging`];
    for (const other of others) {
      merged.push(other.name);
      const isPreferred = (measurement: string, { tags }: Series): boolean =>
        group?.order[partOf(measurement, tags.get(group.placedBy))]?.find((name) => merged.includes(name)) ===
        other.name;
      const options = { isPreferred, onProgress: progressOf(`Merging ${other.name}`, this.#options) };
      await this.#write(otherDir, other);
      const rejected = await withEngine(dataDir, (into) =>
        withEngine(otherDir, (from) => mergeStore(into, from, options)),
      );
      for (const reason of rejected) this.missing.push(`points of ${reason}`);
      await rm(otherDir, { recursive: true });
    }
    await new Completeness(dataDir, systemClock).note();
  }

  async #write(dataDir: string, { catalogue, days, files }: Store): Promise<void> {
    const contents = {
      catalogue: await this.#require(catalogue),
      days: days && (await this.#repository.get(days)),
      files,
    };
    await restoreFiles(dataDir, contents, (piece) => this.#piece(piece));
  }

  async #piece(ref: Ref): Promise<Buffer | undefined> {
    this.#progress(this.#doneBytes, sizeOf(...this.#manifest.stores));
    this.#doneBytes += ref.bytes;
    if (!this.#options.allowDamaged) return this.#require(ref, ', or restore the other readings with --allow-damaged');
    const bytes = await this.#repository.get(ref);
    if (bytes === undefined) this.missing.push(`the readings in its damaged file ${ref.hash}`);
    return bytes;
  }

  async #require(ref: Ref, alternative = ''): Promise<Buffer> {
    const bytes = await this.#repository.get(ref);
    if (bytes !== undefined) return bytes;
    throw new LatticeError(
      'BACKUP_DAMAGED',
      `A file of snapshot ${this.#manifest.number} in ${this.#repository.target.title} is damaged or missing. Nothing was changed.`,
      { remedy: `Choose another snapshot with --list and --snapshot${alternative}.` },
    );
  }
}

export const openTemporary = (dataDir: string): Promise<Engine> =>
  openEngine({ dataDir, clock: systemClock, limits: storeLimitsSchema.parse(MERGE_LIMITS) });

async function withEngine<T>(dataDir: string, work: (engine: Engine) => Promise<T>): Promise<T> {
  const engine = await openTemporary(dataDir);
  return work(engine).finally(() => engine.close());
}
