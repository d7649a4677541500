import { hash } from 'node:crypto';
import { hostname } from 'node:os';
import { progressOf } from '../../../core/base/command/progress.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { SnapshotReport } from '../../../core/operations/backups.ts';
import type { BackupRecord } from '../archive.ts';
import { copyState, copyStores, type SourceStore } from './copy.ts';
import { heldOf, idOf, lastCopies } from './holds.ts';
import { withLock } from './lock.ts';
import { bytesOf, MANIFEST_VERSION, type Manifest, type Ref, refsOf } from './manifest.ts';
import { Repository } from './repository.ts';
import { sealEarlier } from './seal-earlier.ts';
import type { Target } from './target.ts';
import { keptOf, type Retention } from './thinning.ts';

export interface Source {
  site: string;
  /** The machine and the data folder. */
  place: string;
  isEncrypted?: boolean;
  records: AsyncIterable<BackupRecord>;
  /**
   * Called after copying. Rejects if a deletion, rename or merge ran meanwhile, which may leave the copies of `records` and `stores`
   * inconsistent.
   */
  verify?: () => Promise<void>;
  /** Describes the parts that the snapshot lacks. The list is final only after `verify`. */
  missing: Iterable<string>;
  stores: readonly SourceStore[];
  clock: Clock;
  restoredMs?: number;
}

export interface RunOptions extends Retention {
  /** The `keep` of the site's schedule, if that writes to this target. */
  scheduledKeep?: number | undefined;
  /** The number of a held snapshot that may be thinned again. */
  release?: number | undefined;
  /** Reports to the site's inventory, and resolves with the snapshots that it remembers. */
  report?(report: Pick<SnapshotReport, 'taking' | 'present' | 'end'>): Promise<string[]>;
  /** The recovery key that the site's secrets are sealed with. */
  sealKey?: EncryptionKey | undefined;
  /** Whether the owner has that key. Only then are earlier snapshots sealed too, since they restore without it. */
  hasSheet?: boolean | undefined;
  /** The oldest snapshots are removed until the others fit in this. */
  bytesMax?: number | undefined;
  rereadAll?: boolean;
  rereadBytesMin?: number;
  progress?: boolean;
}

const HELD_QUIETLY_MAX = 3;
const REREAD = { share: 1 / 30, bytesMin: 256 * 1024 * 1024 };

/** Rereads old objects, copies the new and the damaged ones, writes the manifest, and only then removes anything. */
export function runSnapshot(target: Target, key: EncryptionKey | undefined, source: Source, options: RunOptions) {
  return withLock(target, source.clock, async (locked) => {
    const repository = await new Repository(locked, key).load();
    const old = [...new Map(repository.snapshots.flatMap(refsOf).map((ref) => [ref.hash, ref])).values()];
    const lacking = (refs: Ref[]): string[] => refs.filter((ref) => !repository.has(ref)).map((ref) => ref.hash);
    const { rereadTo, rereadBytes } = await reread(repository, old, options);
    let replaced = lacking(old).length;
    const origin = hash('sha256', source.place);
    const local = repository.snapshots.filter((one) => one.origin === origin);
    const { release, report } = options;
    if (release && !local.find(({ held }) => held)?.held?.includes(release))
      throw new LatticeError('USAGE', `Snapshot ${release} in ${target.title} is not held.`);
    const retention = retentionOf(repository, local, options);
    // An unreadable manifest may have the next number, and become readable again.
    const number = (repository.snapshots[0]?.number ?? 0) + 1 + repository.unreadable.length;
    const createdMs = source.clock.wallMs();
    const run = { taking: idOf({ number, createdMs }), present: local.map(idOf) };
    // The backup goes on without the inventory, which needs a quorum.
    const known = await report?.(run).catch(() => undefined);
    const heldFor = (next: Manifest): number[] =>
      heldOf(
        local.filter(({ siteId }) => siteId === next.siteId),
        next,
        { known, restoredMs: source.restoredMs },
      ).filter((one) => one !== release);
    const thin = async (last: Manifest, failedMs?: number): Promise<number> => {
      const surplus = retention ? surplusOf(repository, { ...last, held: heldFor(last) }, retention, failedMs) : [];
      const left = repository.snapshots.filter((one) => !surplus.includes(one));
      surplus.push(...beyond(left, options.bytesMax).filter((one) => one !== last || failedMs !== undefined));
      const end = endOf(repository, origin, surplus);
      // A failed run has saved no holds, so the next must still find which snapshots the site did not know.
      if (failedMs !== undefined) end.kept = end.kept.filter((id) => known?.includes(id));
      if (known) await report?.({ ...run, end });
      return repository.prune(surplus);
    };
    let manifest: Manifest;
    try {
      replaced += await repository.repairManifests();
      manifest = {
        version: MANIFEST_VERSION,
        number,
        createdMs,
        site: source.site,
        host: hostname(),
        wasEncrypted: source.isEncrypted,
        origin,
        ...(await copyState(repository, source.records, options.sealKey)),
        ...(await copyStores(repository, source.stores, progressOf('Backing up', options), options.bytesMax)),
        rereadTo,
        damaged: lacking(old),
        retention,
        isReported: known !== undefined,
      };
      manifest.held = heldFor(manifest);
      await source.verify?.();
      manifest.missing.push(...source.missing);
      const sizes = await target.list();
      if (!refsOf(manifest).every((ref) => repository.has(ref, sizes)))
        throw new LatticeError('BACKUP_FAILED', `${target.title} lost files while the snapshot was written.`);
      await repository.commit(manifest);
    } catch (error) {
      // On a full disk, removes this run's files and the expired snapshots. After other failures, the files stay for the next run.
      if (codeOf(error) === 'DISK_FULL')
        await (local[0] ? thin(local[0], source.clock.wallMs()) : repository.prune([])).catch(() => {});
      throw error;
    }
    const warnings = repository.unreadable.map(
      (name) =>
        `a snapshot's manifest is unreadable, so nothing is removed until you delete ${name} in ${target.title}, or if root owns it, make one snapshot there with sudo`,
    );
    if (options.sealKey && options.hasSheet)
      warnings.push(...(await sealEarlier(repository, manifest, options.sealKey)));
    const removed = await thin(manifest).catch((error: unknown) => {
      warnings.push(`old snapshots were not removed: ${messageOf(error)}`);
      return 0;
    });
    const damaged = repository.snapshots
      .filter((one) => repository.stateOf(one) === 'damaged')
      .map(({ number }) => number);
    if (damaged.length > 0)
      warnings.push(`these earlier snapshots have damaged files that the site no longer has: ${damaged.join(', ')}`);
    if (!retention)
      warnings.push('this folder keeps more than 7 snapshots, so none is removed until a run gives --keep');
    if (manifest.held && manifest.held.length > HELD_QUIETLY_MAX)
      warnings.push(
        `snapshots ${manifest.held.join(', ')} are held since a restore or a loss, and take space until you release them`,
      );
    replaced -= manifest.damaged.length;
    return { manifest, addedBytes: repository.addedBytes, rereadBytes, replaced, removed, warnings };
  });
}

/** The oldest of `snapshots`, which is newest first, that do not fit in `bytesMax` together with the newer ones. */
function beyond(snapshots: readonly Manifest[], bytesMax = Infinity): Manifest[] {
  const refs = new Map<string, Ref>();
  return snapshots.filter((one) => {
    for (const ref of refsOf(one)) refs.set(ref.hash, ref);
    return bytesOf([...refs.values()]) > bytesMax;
  });
}

/** Without `keep`, a run follows the folder's last run or the schedule, whichever keeps more. Undefined if that is unknown. */
function retentionOf(
  repository: Repository,
  local: readonly Manifest[],
  { keep, history = true, scheduledKeep }: RunOptions,
) {
  if (keep !== undefined) return { keep, history };
  const last = local[0]?.retention ?? { keep: scheduledKeep ?? 7, history: true };
  // If the last run recorded no retention, a snapshot that this one would have removed shows that its `keep` was higher.
  const oldest = local[0] && !local[0].retention && surplusOf(repository, local[0], last).at(-1);
  if (oldest) return scheduledKeep ? { keep: local.indexOf(oldest) + 2, history } : undefined;
  return { keep: Math.max(last.keep, scheduledKeep ?? 0), history: history && (last.history || !!scheduledKeep) };
}

function endOf(repository: Repository, origin: string, surplus: readonly Manifest[]) {
  const intact = repository.snapshots.filter((one) => repository.stateOf(one) !== 'damaged');
  const besides = (others: readonly Manifest[]): string[] =>
    repository.snapshots.filter((one) => one.origin === origin && !others.includes(one)).map(idOf);
  return { intact: intact.map(idOf), damaged: [...besides(intact), ...repository.unreadable], kept: besides(surplus) };
}

/**
 * Verifies stored objects by reading them again. Successive runs cycle through all objects, in the order of their hashes. A run that finds
 * new damage reads them all, since bad blocks seldom come alone.
 */
async function reread(repository: Repository, all: Ref[], options: RunOptions) {
  const { rereadAll, rereadBytesMin = REREAD.bytesMin } = options;
  let total = Math.min(bytesOf(all), Math.max(rereadBytesMin, bytesOf(all) * (rereadAll ? 1 : REREAD.share)));
  const progress = progressOf('Checking', options);
  let [rereadTo, rereadBytes] = [repository.snapshots[0]?.rereadTo ?? '', 0];
  const placeOf = (ref: Ref): string => `${Number(ref.hash <= rereadTo)}${ref.hash}`;
  for (const ref of all.toSorted((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1))) {
    if (rereadBytes >= total) break;
    progress(rereadBytes, total);
    const seemedIntact = repository.has(ref);
    if (!(await repository.get(ref)) && seemedIntact) total = bytesOf(all);
    [rereadTo, rereadBytes] = [ref.hash, rereadBytes + ref.bytes];
  }
  return { rereadTo, rereadBytes };
}

/** The snapshots to remove. An incomplete or damaged snapshot never displaces a complete one. */
function surplusOf(
  repository: Repository,
  { origin, siteId, held }: Manifest,
  retention: Retention,
  failedMs?: number,
): Manifest[] {
  const own = repository.snapshots.filter((one) => one.origin === origin && one.siteId === siteId);
  const complete = own.filter((one) => repository.stateOf(one) === 'complete');
  const kept = [own, complete].flatMap((all) => keptOf(all, retention, failedMs)).concat(lastCopies(own));
  return own.filter((one) => !kept.includes(one) && !held?.includes(one.number));
}
