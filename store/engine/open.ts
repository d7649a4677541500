import { mkdirSync, readdirSync } from 'node:fs';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { checkLogFormat, type LogFs, openLog, type SegmentedLog } from '../../core/base/wal/index.ts';
import { changeCatalogue, isCatalogueLost, readOrResetCatalogue, upgradeCatalogue } from './catalogue/index.ts';
import { removeChunkFile } from './chunks/index.ts';
import { Compactor } from './compactor.ts';
import { Damage, distrust, LogLoss, Scrub } from './damage/index.ts';
import { checkStoreFormats, encryptStoreFiles } from './encrypt.ts';
import { ColumnarEngine, type EngineParts } from './engine.ts';
import { ExpiryClock } from './expiry-clock.ts';
import type { IngestLimits, SeriesLimits } from './ingest/index.ts';
import { decodeRecord, unknownRecordFormat } from './journal/record.ts';
import { chunkFileId, chunkPath, type JobRunner, JobThread, type Places, placesOf } from './maintenance/index.ts';
import { openFile } from './points.ts';
import { Reserve } from './reserve.ts';
import { ALL_TIME } from './rollup-backlog.ts';
import { Space } from './space.ts';
import { StoreState } from './state.ts';
import type { Engine } from './types.ts';

export interface EngineLimits extends IngestLimits, SeriesLimits {
  writeQueueBytesMax: number;
  bodyBytesMax: number;
  headBytesMax: number;
  cacheBytesMax: number;
}

export interface EngineOptions {
  dataDir: string;
  clock: Clock;
  limits: EngineLimits;
  /** The log's file system. Default: the real one. */
  fs?: LogFs;
  /** Default: 2 GiB. */
  logBytesMax?: number;
  /** Runs flushes and compactions. Default: worker threads. */
  helper?: () => JobRunner;
  /** Called when a damaged log or catalogue file is repaired without loss on opening. */
  onRepaired?: (path: string) => void;
  onClockAhead?: (aheadMs: number) => void;
}

const MIB = 1024 * 1024;
/** Room in a log record besides the body. */
const RECORD_HEAD_BYTES = 64 * 1024;
const LOG_BYTES_MAX = 2048 * MIB;
/** In-memory points are flushed to chunk files once the write-ahead log is this full; the rest absorbs writes during the flush. */
const LOG_PART_PACKED = 1 / 4;
const REPLAY_BYTES = 4 * MIB;

/**
 * Opens or creates the store. Rejects with DATA_LOCKED, DISK_FULL, DISK_FAILED, FORMAT_UNSUPPORTED, or REFUSED_FOR_SAFETY if the
 * catalogue is missing.
 */
export async function openEngine(options: EngineOptions): Promise<Engine> {
  const { dataDir, clock, limits, logBytesMax = LOG_BYTES_MAX, helper = () => new JobThread(clock) } = options;
  const places = placesOf(dataDir);
  mkdirSync(places.chunks, { recursive: true, mode: 0o700 });
  await checkStoreFormats(places);
  await checkLogFormat(`${dataDir}/log`);
  // The log's lock covers the whole folder.
  const log = await openLog(
    {
      directory: `${dataDir}/log`,
      bytesMax: logBytesMax,
      recordBytesMax: limits.bodyBytesMax + RECORD_HEAD_BYTES,
      pendingBytesMax: 2 * limits.writeQueueBytesMax,
      adaptiveGroupDelay: true,
      correctsBits: true,
      onRepaired: (path) => options.onRepaired?.(path),
      checkRecord: unknownRecordFormat,
    },
    { clock, ...(options.fs === undefined ? {} : { fs: options.fs }) },
  );
  try {
    await encryptStoreFiles(places);
    const state = new StoreState(limits);
    const { position, seenMs, logLoss } = load(state, places, log, options);
    const expiry = new ExpiryClock({ clock, seenMs, onAhead: options.onClockAhead });
    const reserve = new Reserve(dataDir);
    const compactor = new Compactor(state, {
      reserve,
      places,
      clock,
      expiry,
      headBytesMax: limits.headBytesMax,
      isLogLong: () => log.bytes >= logBytesMax * LOG_PART_PACKED,
      sealer: helper(),
      compactor: helper(),
      onSealed: (below) => log.trim(below).catch(() => {}),
    });
    const scrub = new Scrub(state.points, `${dataDir}/indexes/scrub`);
    const damage = new Damage({
      state,
      scrub,
      compactor,
      logLoss,
      nowNs: (policy) => expiry.nowNs(policy),
      wallMs: () => clock.wallMs(),
      rollUp: (database): Promise<void> => engine.catchUpRollups(database),
    });
    scrub.start();
    // The log may clear the catalogue's record of damaged spans, but not the catalogue's verified spans, which only a flush saves.
    for (const database of state.catalogue.databases.values()) distrust(database);
    await replay({ state, compactor, log, expiry }, { position, logLoss });
    damage.notice();
    // Recompute all rollups after log damage: a lost record may have held rollups that a later record reports as written.
    for (const { backlog } of logLoss.records > 0 ? state.catalogue.databases.values() : []) {
      backlog.noteLost([ALL_TIME]);
      backlog.add([ALL_TIME]);
    }
    const { writeQueueBytesMax } = limits;
    const catalogueFile = places.catalogue;
    const engine = new ColumnarEngine({
      state,
      log,
      compactor,
      damage,
      space: new Space({ state, log, compactor, reserve }),
      clock,
      expiry,
      catalogueFile,
      writeQueueBytesMax,
    });
    compactor.rest();
    return engine;
  } catch (error) {
    await log.close();
    throw error;
  }
}

interface Loaded {
  position: number;
  seenMs: number | undefined;
  logLoss: LogLoss;
}

function load(state: StoreState, places: Places, log: SegmentedLog, { dataDir, onRepaired }: EngineOptions): Loaded {
  const found = readdirSync(places.chunks).filter((name) => chunkFileId(name) !== undefined);
  if (found.length > 0 && isCatalogueLost(places.catalogue)) {
    throw new LatticeError(
      'REFUSED_FOR_SAFETY',
      `${places.catalogue} and its copy are missing; the ${found.length} files in ${places.chunks} cannot be read without them. ` +
        'Restore the whole directory from a backup, or move those files elsewhere to start the store without their points.',
    );
  }
  const stored = readOrResetCatalogue(places.catalogue, found.length === 0 && log.firstPosition === 0);
  if (stored.isRestored) {
    state.points.noteDamage();
    onRepaired?.(places.catalogue);
  }
  upgradeCatalogue(places.catalogue, stored);
  state.catalogue.load(stored);
  for (const { scope, token } of stored.fences) state.fences.set(scope, token);
  const known = new Set(stored.files.map(({ id }) => id));
  for (const name of found) {
    // Removes files that the catalogue does not list, left by a crash between creating or removing a file and the catalogue
    // update.
    if (!known.has(chunkFileId(name) as number)) removeChunkFile(`${places.chunks}/${name}`);
  }
  state.points.addFiles(
    stored.files.map(({ id, policyId, generation }) => openFile(chunkPath(places, id), id, policyId, generation)),
  );
  const noted = (name: string): number | undefined => stored.state.find((one) => one.name === name)?.value;
  const position = noted('log_position') ?? 0;
  const seenMs = noted('seen_ms');
  const logLoss = new LogLoss(`${dataDir}/log`, state.catalogue, noted);
  if (position <= log.nextPosition) return { position, seenMs, logLoss };
  // The log is shorter than the catalogue expects. A different log (after restoring a backup) is replayed in full. A truncated
  // log is skipped: the files already hold its records, and replaying a deletion would remove later writes.
  // Consumers may have read what this store no longer has, so their cursors must not match.
  for (const { watches } of state.catalogue.databases.values()) watches.history = undefined;
  const from = log.isTailCut ? log.nextPosition : log.firstPosition;
  changeCatalogue(places.catalogue, [['putState', 'log_position', from]]);
  return { position: from, seenMs, logLoss };
}

async function replay(
  { state, compactor, log, expiry }: Pick<EngineParts, 'state' | 'compactor' | 'log' | 'expiry'>,
  { position, logLoss }: Omit<Loaded, 'seenMs'>,
): Promise<void> {
  state.points.active.nextPosition = position;
  let previousMs = 0;
  while (position < log.durablePosition) {
    const records = await log.read(position, REPLAY_BYTES);
    if (records.length === 0) break;
    for (const record of records) {
      const { nowMs, ...entry } = decodeRecord(record.payload);
      expiry.noteSeen(nowMs);
      logLoss.add(record.position - position, previousMs, nowMs);
      previousMs = nowMs;
      if (entry.type === 'write') state.replay(entry.request, nowMs);
      else state.change(entry.change);
      position = record.position + 1;
      state.points.active.nextPosition = position;
    }
    compactor.sealer.sealIfDue();
    // Ignores a failed flush on a full disk, so that queries still work: these points fitted in memory before.
    if (compactor.sealer.isFull) await compactor.sealer.room().catch(() => {});
  }
  logLoss.add(log.durablePosition - position, previousMs, 0);
  state.points.active.nextPosition = Math.max(position, log.durablePosition);
}
