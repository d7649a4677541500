import { hash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import type { Progress } from '../../../core/base/command/progress.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import { framesIn, type SnapshotSource } from '../../../store/engine/index.ts';
import type { StoreListing } from '../../../store/http/snapshot.ts';
import type { BackupRecord } from '../archive.ts';
import { artifactOf, sealed } from '../archive.ts';
import { bytesOf, type Manifest, type Ref } from './manifest.ts';
import type { Repository } from './repository.ts';

export interface SourceStore extends Pick<SnapshotSource, 'read'> {
  name: string;
  list(): Promise<StoreListing>;
}
type Copied = Pick<Manifest, 'stores' | 'group' | 'readings' | 'retentionDays' | 'missing'>;

const STATE_CHARACTERS = 4 * 1024 * 1024;
const ATTEMPTS_MAX = 8;

/**
 * Stores the records as gzipped objects. The chunks of each OTA artifact share no object with other records, so that those objects stay
 * identical and later snapshots can reuse them.
 */
export async function copyState(
  repository: Repository,
  records: AsyncIterable<BackupRecord>,
  recoveryKey: EncryptionKey | undefined,
): Promise<Pick<Manifest, 'state' | 'siteId' | 'isSealed'>> {
  const state: Ref[] = [];
  let [text, artifact, identity] = ['', '', ''];
  async function* identified(): AsyncGenerator<BackupRecord> {
    for await (const record of records) {
      // Identify the site by its CA certificate, which survives a change of the site key, or else by secrets.json. The certificate comes
      // later in `records`, so it wins if both exist.
      if (record.type === 'file' && ['secrets.json', 'node/ca.crt'].includes(record.name)) identity = record.data;
      yield record;
    }
  }
  for await (const record of sealed(identified(), recoveryKey)) {
    const next = artifactOf(record) ?? '';
    if (next !== artifact || text.length >= STATE_CHARACTERS) {
      state.push(await repository.put(gzipSync(text)));
      [text, artifact] = ['', next];
    }
    text += `${JSON.stringify(record)}\n`;
  }
  state.push(await repository.put(gzipSync(text)));
  return { state, siteId: hash('sha256', identity), isSealed: recoveryKey && true };
}

/**
 * Copies the parts (pieces) of the stores' data files that the repository lacks. If a store replaces a file during the copy, the files are
 * listed again and the copy continues.
 */
export async function copyStores(
  repository: Repository,
  sources: readonly SourceStore[],
  progress: Progress,
  bytesMax = Infinity,
): Promise<Copied> {
  const old = repository.snapshots.flatMap(({ stores }) =>
    stores.flatMap(({ files }) => files.flatMap(({ pieces }) => pieces)),
  );
  const known = new Map(old.filter((piece) => repository.has(piece)).map((piece) => [piece.version, piece]));
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const listings = await Promise.all(sources.map(async (source) => ({ ...(await source.list()), source })));
    const absent = listings[0]?.group?.order.flat().find((name) => !sources.some((source) => source.name === name));
    if (absent) throw new LatticeError('STORE_UNREACHABLE', `${absent} is running, but this machine cannot reach it.`);
    if (bytesOf(listings.flatMap(({ files }) => files.flatMap(({ pieces }) => pieces))) > bytesMax)
      throw new LatticeError(
        'DISK_FULL',
        `The readings do not fit in the share of the disk that ${repository.target.title} has.`,
      );
    const wanted = listings
      .flatMap(({ source, files }) =>
        files.flatMap(({ id, mtimeMs, pieces }) => pieces.map((piece) => ({ ...piece, id, mtimeMs, source }))),
      )
      .filter(({ version }) => !known.has(version))
      // Copies the newest files first, since the store's merges replace them soonest.
      .sort((a, b) => b.mtimeMs - a.mtimeMs);
    let done = 0;
    for (const { id, version, bytes, source } of wanted) {
      progress(done, bytesOf(wanted));
      done += bytes;
      const piece = await source.read(id, version);
      if (piece === undefined) continue;
      const isWhole = [...framesIn(piece)].every(([, packed]) => packed !== undefined);
      known.set(version, { ...(await repository.put(piece)), ...(isWhole && { version }) });
    }
    if (wanted.some(({ version }) => !known.has(version))) continue;
    const put = (base64: string) => repository.put(Buffer.from(base64, 'base64'));
    const group = listings[0]?.group;
    const copied: Copied = { stores: [], group, readings: 0, missing: group?.lacks ? [group.lacks] : [] };
    for (const {
      source: { name },
      catalogue,
      days,
      unflushed,
      ...listing
    } of listings) {
      const files = listing.files.map((file) => ({
        ...file,
        pieces: file.pieces.map(({ version }) => known.get(version)!),
      }));
      if (files.some(isDamaged))
        copied.missing.push(`the readings in damaged files of ${name}; see \`lattice status\``);
      if (unflushed) copied.missing.push(`the newest readings of ${name} (${unflushed})`);
      copied.stores.push({
        name,
        catalogue: await put(catalogue),
        days: days ? await put(days) : undefined,
        files,
        lossMs: listing.lossMs,
      });
      copied.readings += Math.round(listing.readings);
      copied.retentionDays ??= listing.retentionDays;
    }
    return copied;
  }
  throw new LatticeError('BACKUP_FAILED', 'The store replaced its files faster than they were copied. Try again.');
}

export function isDamaged({ isComplete, pieces }: Manifest['stores'][number]['files'][number]): boolean {
  return !isComplete || pieces.some(({ version }) => version === undefined);
}
