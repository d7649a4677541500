import { randomBytes } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { release } from '../../core/base/bytes/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { SegmentedLog } from '../../core/base/wal/index.ts';
import type {
  ChangeList,
  ChangePage,
  ChangesRequest,
  RollupOutcome,
  RollupRequest,
  WatchRequest,
  WatchResponse,
} from '../../core/clients/store-client/index.ts';
import type { EraseRequest, MoveStep, MoveStepRequest } from '../../core/history/index.ts';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { type DatabaseRecord, HISTORY_TAGS } from './catalogue/index.ts';
import { listChanges, readChanges } from './changes.ts';
import type { Compactor } from './compactor.ts';
import { type Damage, seekOldLosses } from './damage/index.ts';
import { DaySummaries, daysPath } from './days/index.ts';
import { planErasure } from './erasure.ts';
import { dropExpiredSeries } from './expired-series.ts';
import type { ExpiryClock } from './expiry-clock.ts';
import { keepMsOf } from './horizon.ts';
import type { IngestResult } from './ingest/index.ts';
import { type Change, encodeChange, encodeWrite } from './journal/record.ts';
import type { JobResult } from './maintenance/index.ts';
import { planMove } from './move.ts';
import { ALL_TIME } from './rollup-backlog.ts';
import { type IsRedundant, Roller, redundantIn } from './rollups/index.ts';
import type { Sealer } from './sealer.ts';
import { snapshotSource } from './snapshot/source.ts';
import type { Space } from './space.ts';
import { findPolicy, type StoreState } from './state.ts';
import type {
  Database,
  Engine,
  EngineStats,
  Maintenance,
  PolicyChange,
  Progress,
  Series,
  WriteOutcome,
  WriteRequest,
} from './types.ts';
import { databaseView, type ViewContext } from './views.ts';
import { answerWatch } from './watch-requests.ts';

export interface EngineParts {
  state: StoreState;
  log: SegmentedLog;
  compactor: Compactor;
  damage: Damage;
  space: Space;
  clock: Clock;
  expiry: ExpiryClock;
  catalogueFile: string;
  writeQueueBytesMax: number;
}

/**
 * In-memory columns (the head), a write-ahead log, and compressed chunk files.
 *
 * A request is applied in memory, appended to the log, and acknowledged after fsync (group commit). Another thread flushes a full
 * head to chunk files, and the log is then trimmed. Recovery loads the files and replays the rest of the log.
 */
export class ColumnarEngine implements Engine {
  readonly damage: Damage;
  readonly space: Space;
  readonly days: DaySummaries;
  readonly snapshot: Engine['snapshot'];
  readonly #state: StoreState;
  readonly #log: SegmentedLog;
  readonly #compactor: Compactor;
  readonly #sealer: Sealer;
  readonly #clock: Clock;
  readonly #expiry: ExpiryClock;
  readonly #catalogueFile: string;
  readonly #queueBytesMax: number;
  readonly #view: ViewContext;
  readonly #openedMs: number;
  readonly #rollers = new WeakMap<DatabaseRecord, Roller>();
  #queueBytes = 0;
  #closing: Promise<void> | undefined;
  #pointsWritten = 0;
  #pointsDropped = 0;
  #pointsQuarantined = 0;
  #fenced = 0;

  /** Do not call directly; use openEngine. */
  constructor({ state, log, compactor, damage, space, clock, expiry, catalogueFile, writeQueueBytesMax }: EngineParts) {
    this.damage = damage;
    this.space = space;
    this.#state = state;
    this.#log = log;
    this.#compactor = compactor;
    this.#sealer = compactor.sealer;
    this.snapshot = snapshotSource(state.points, compactor, catalogueFile);
    this.#clock = clock;
    this.#expiry = expiry;
    this.#catalogueFile = catalogueFile;
    this.#queueBytesMax = writeQueueBytesMax;
    this.#view = { points: state.points, damage, nowNs: (policy) => expiry.nowNs(policy) };
    this.days = new DaySummaries(state, daysPath(catalogueFile), this.#view.nowNs);
    this.#openedMs = clock.monotonicMs();
  }

  databases(): Database[] {
    return [...this.#state.catalogue.databases.values()]
      .map((record) => databaseView(record, this.#view))
      .sort((a, b) => compareBytes(a.name, b.name));
  }

  database(name: string): Database | undefined {
    const record = this.#state.catalogue.databases.get(name);
    return record === undefined ? undefined : databaseView(record, this.#view);
  }

  async createDatabase(name: string): Promise<void> {
    if (!this.#state.catalogue.databases.has(name)) await this.#change({ type: 'createDatabase', name });
  }

  async dropDatabase(name: string): Promise<void> {
    if (!this.#state.catalogue.databases.has(name)) return;
    await this.#change({ type: 'dropDatabase', name });
    await this.#compactor.sweep();
  }

  createPolicy(database: string, name: string, change: PolicyChange): Promise<void> {
    return this.#putPolicy('createPolicy', database, name, change);
  }

  alterPolicy(database: string, name: string, change: PolicyChange): Promise<void> {
    return this.#putPolicy('alterPolicy', database, name, change);
  }

  async dropPolicy(database: string, name: string): Promise<void> {
    this.#assertPolicy(database, name);
    const drop = () => this.#change({ type: 'dropPolicy', database, name });
    const endsView = name === '1h' || name === this.database(database)?.defaultPolicy?.name;
    await (endsView ? this.#rollerOf(database).detach(drop) : drop());
    await this.#compactor.sweep();
  }

  async dropMeasurement(database: string, name: string): Promise<void> {
    this.#assertDatabase(database);
    await this.#change({ type: 'dropMeasurement', database, name });
  }

  async dropSeries(database: string, measurement: string, series: readonly Pick<Series, 'key'>[]): Promise<void> {
    this.#assertDatabase(database);
    await this.#change({ type: 'dropSeries', database, measurement, keys: series.map(({ key }) => key) });
  }

  async deleteRange(
    database: string,
    measurement: string,
    series: readonly Pick<Series, 'key'>[],
    fromNs: bigint,
    toNs: bigint,
  ): Promise<void> {
    this.#assertDatabase(database);
    if (series.length === 0 || fromNs > toNs) return;
    const range = { fromNs: String(fromNs), toNs: String(toNs) };
    const keys = series.map(({ key }) => key);
    await this.#change({ type: 'deleteRange', database, measurement, keys, ...range });
  }

  async erase(request: EraseRequest): Promise<number | undefined> {
    await this.space.prepareDeletion();
    while (this.#sealer.isFull) await this.#sealer.room();
    const database = this.database(request.database);
    const lost = () => {
      this.damage.notice();
      return this.#state.catalogue.databases.get(request.database)?.backlog.lost ?? [];
    };
    const { change, nextMs } = database === undefined ? {} : planErasure(database, request, lost);
    if (change !== undefined) await this.#change(change);
    return nextMs;
  }

  async move(request: MoveStepRequest): Promise<MoveStep> {
    const { points, catalogue } = this.#state;
    // Flush first if an earlier step of a move or deletion wrote points that are not in the write-ahead log. They exist only in memory, so
    // a retry would see them and report success although a crash could still lose them.
    if (points.frozen.some(({ unloggedRewrites }) => unloggedRewrites > 0)) await this.#sealer.seal();
    while (this.#sealer.isFull) await this.#sealer.room();
    const database = catalogue.databases.get(request.database);
    const [step, change] = database === undefined ? [{ isMoved: false }] : planMove(points, database, request);
    if (change !== undefined) await Promise.all([this.#change(change), this.#sealer.seal()]);
    return step;
  }

  async write(request: WriteRequest): Promise<WriteOutcome> {
    this.#assertOpen();
    const bytes = request.body.byteLength;
    if (this.#queueBytes > 0 && this.#queueBytes + bytes > this.#queueBytesMax) {
      throw new LatticeError('STORE_BUSY', `The write queue is full (${this.#queueBytes} bytes).`);
    }
    this.#queueBytes += bytes;
    try {
      // All lines without a timestamp get the same one, even if the body is ingested in slices.
      const nowMs = this.#clock.wallMs();
      let { body, rows } = request;
      let outcome: WriteOutcome | undefined;
      for (;;) {
        // Loops, since another waiting writer may have filled the in-memory buffer again.
        while (this.#sealer.isFull) await this.#sealer.room();
        this.#assertOpen();
        const turn = await this.#commit({ ...request, body, rows }, nowMs, this.#redundancyOf(request));
        outcome = outcome === undefined ? turn.outcome : joined(outcome, turn.outcome);
        body = body.subarray(turn.taken);
        rows = undefined;
        if (body.byteLength === 0 || outcome.fencedBy !== undefined) return outcome;
        // Yields to the event loop, since a slice of the body that stores nothing does not await the disk.
        await new Promise((resolve) => setImmediate(resolve));
      }
    } finally {
      this.#queueBytes -= bytes;
    }
  }

  async expire(): Promise<number> {
    // Removes expired files first, since that frees disk space, which the log needs too.
    const points = await this.#compactor.sweep();
    await dropExpiredSeries(this.#state, {
      nowNs: this.#view.nowNs,
      isClosed: () => this.#closing !== undefined,
      change: (change) => this.#change(change),
    });
    this.#compactor.rest();
    return points;
  }

  async rollUp(request: RollupRequest, progress?: Progress): Promise<RollupOutcome> {
    this.damage.notice();
    return this.#rollerOf(request.database).run(request, progress);
  }

  catchUpRollups(database: string): Promise<void> {
    return this.#rollerOf(database).catchUp();
  }

  #rollerOf(database: string): Roller {
    this.#assertDatabase(database);
    const record = this.#state.catalogue.databases.get(database) as DatabaseRecord;
    const create = (): Roller =>
      new Roller({
        record,
        view: databaseView(record, this.#view),
        clock: this.#clock,
        openedMs: this.#openedMs,
        ownMs: () => this.#expiry.nowMs(),
        noticeDamage: () => this.damage.notice(),
        nowNs: this.#view.nowNs,
        space: this.space,
        pause: async () => {
          await new Promise((resolve) => setImmediate(resolve));
          while (this.#sealer.isFull) await this.#sealer.room();
          this.#assertOpen();
        },
        commit: async (write) => (await this.#commit(write, this.#clock.wallMs())).outcome,
        seal: () => this.#sealer.seal(),
        save: async (backlog) => {
          // Saves the backlog only if the database has not been dropped or recreated meanwhile.
          if (this.#state.catalogue.databases.get(database) === record)
            await this.#change({ type: 'rolledUp', database, backlog });
        },
      });
    return this.#rollers.getOrInsertComputed(record, create);
  }

  async watch(request: WatchRequest): Promise<WatchResponse> {
    this.#assertDatabase(request.database);
    this.damage.notice();
    return answerWatch(request, {
      database: this.#state.catalogue.databases.get(request.database) as DatabaseRecord,
      lost: this.damage.losses().reduce((sum, { parts }) => sum + parts, 0),
      nowNs: this.#view.nowNs,
      change: (change) => this.#change(change),
    });
  }

  async changes(request: ChangesRequest): Promise<ChangeList | ChangePage | undefined> {
    const { action, database } = request;
    this.#assertDatabase(database);
    const { catalogue, points } = this.#state;
    const record = catalogue.databases.get(database) as DatabaseRecord;
    const tags = HISTORY_TAGS;
    if (action === 'forget') return void (await this.#change({ type: 'watched', database, tags }));
    if (action === 'list' && record.watches.history === undefined) {
      const state = JSON.stringify({ id: randomBytes(6).toString('base64url') });
      await this.#change({ type: 'watched', database, tags, saved: { tags, changed: [], state } });
    }
    const { history } = record.watches;
    if (history === undefined || (action === 'read' && request.until[history.id] === undefined))
      throw new LatticeError('STORE_BUSY', 'The store has started a new write history.');
    const readings = this.database(database)?.defaultPolicy?.measurement(MEASUREMENTS.reading);
    if (action === 'read') return readChanges(history, readings, request);
    const policy = findPolicy(record, undefined);
    const keptFromMs = policy ? Number(this.#view.nowNs(policy) / 1_000_000n) - keepMsOf(policy) : ALL_TIME[0];
    const list = listChanges(history, readings, request, Math.max(ALL_TIME[0], keptFromMs));
    // A crash must not take back the writes that the cursor covers, since other writes could then get their stamps.
    await Promise.allSettled([...points.frozen, points.active].flatMap(({ appends }) => [...appends]));
    return list;
  }

  async compact(): Promise<Maintenance> {
    await this.#compactor.compact();
    const { files, fileBytes, damagedChunks } = this.#state.points;
    return {
      files: files.length,
      chunks: files.reduce((sum, { file }) => sum + file.entries.count, 0),
      damaged: damagedChunks,
      points: files.reduce((sum, { rows }) => sum + rows, 0),
      bytes: fileBytes,
    };
  }

  async check(): Promise<Maintenance> {
    const found = summaryOf(await this.#compactor.check());
    await this.damage.repair();
    this.#state.catalogue.databases.forEach(seekOldLosses);
    return { ...found, damaged: this.damage.losses().reduce((sum, { parts }) => sum + parts, 0) };
  }

  async backup(directory: string, keepBytes = 0): Promise<Maintenance> {
    if (existsSync(directory)) throw new LatticeError('CONFIG_INVALID', `${directory} already exists.`);
    return summaryOf(await this.#compactor.backup(directory, keepBytes));
  }

  stats(): EngineStats {
    const { catalogue, points } = this.#state;
    const policies = [...catalogue.databases.values()].flatMap(({ policies }) => [...policies.values()]);
    return {
      databases: catalogue.databases.size,
      measurements: policies.reduce((sum, policy) => sum + policy.measurements.size, 0),
      series: catalogue.seriesCount,
      seriesLimited: catalogue.seriesInFullestQuota,
      pointsWritten: this.#pointsWritten,
      pointsDropped: this.#pointsDropped,
      pointsQuarantined: this.#pointsQuarantined,
      commits: this.#log.counters.groups,
      fenced: this.#fenced,
      bytes: points.fileBytes + this.#log.bytes + sizeOf(this.#catalogueFile),
      chunkBytes: points.fileBytes,
      headBytes: points.memoryBytes,
      cacheBytes: points.cache.bytes,
      damaged: points.damagedChunks + this.#log.gaps.length,
    };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await Promise.all([this.days.close(), this.#compactor.close()]);
    await this.#log.close();
    for (const { file } of this.#state.points.files) file.close();
  }

  #redundancyOf({ database, policy }: WriteRequest): IsRedundant | undefined {
    if (policy !== '1m' || !this.#state.catalogue.databases.get(database)?.backlog.unwritten.length) return undefined;
    const minutes = this.database(database)?.policy(policy)?.measurement(MEASUREMENTS.reading);
    return minutes && redundantIn(minutes);
  }

  async #commit(
    request: WriteRequest,
    nowMs: number,
    isRedundant?: IsRedundant,
  ): Promise<Pick<IngestResult, 'outcome' | 'taken'>> {
    const { outcome, refused, quarantined, taken } = this.#state.write(request, nowMs, this.#view.nowNs, isRedundant);
    this.#pointsWritten += outcome.stored;
    this.#pointsDropped += outcome.dropped + outcome.malformed.length;
    this.#pointsQuarantined += quarantined;
    try {
      if (outcome.fencedBy !== undefined) this.#fenced++;
      else if (outcome.stored > 0 || request.fence !== undefined) {
        await this.#append(encodeWrite(request, without(request.body.subarray(0, taken), refused), nowMs));
      }
    } finally {
      // Runs even after a log-full error, since flushing to chunk files frees log space.
      this.#sealer.sealIfDue();
    }
    return { outcome, taken };
  }

  async #change(change: Change): Promise<void> {
    this.#assertOpen();
    const nowMs = this.#clock.wallMs();
    this.#state.change(change);
    const isDeletion = /^(?:drop|delete|alter)/.test(change.type);
    if (isDeletion) this.space.noteDeletion();
    const batch = this.#state.points.active;
    const isRewrite = change.type === 'deleteRange' && change.rewrite !== undefined;
    if (isRewrite) batch.unloggedRewrites++;
    try {
      await this.#append(encodeChange(change, nowMs));
      if (isRewrite && !this.#sealer.isSealingForCopy) batch.unloggedRewrites--;
    } catch {
      if (isDeletion) await this.space.prepareDeletion();
      // The log append failed, so persist the change by a flush instead: it is already applied, and later writes depend on it.
      await this.#sealer.seal();
    }
    this.#sealer.sealIfDue();
  }

  /** Call in the same tick as the state change, so that the log has the same order. */
  async #append(record: Uint8Array): Promise<void> {
    const batch = this.#state.points.active;
    const append = this.#log.append(record);
    batch.appends.add(append);
    try {
      batch.nextPosition = Math.max(batch.nextPosition, (await append) + 1);
    } finally {
      batch.appends.delete(append);
      release(record);
    }
  }

  async #putPolicy(
    type: 'createPolicy' | 'alterPolicy',
    database: string,
    name: string,
    { durationNs, isDefault }: PolicyChange,
  ): Promise<void> {
    if (type === 'alterPolicy') this.#assertPolicy(database, name);
    else this.#assertDatabase(database);
    const put = () =>
      this.#change({
        type,
        database,
        name,
        ...(durationNs === undefined ? {} : { durationNs: String(durationNs) }),
        ...(isDefault === undefined ? {} : { isDefault }),
      });
    const endsView = isDefault && name !== this.database(database)?.defaultPolicy?.name;
    await (endsView ? this.#rollerOf(database).detach(put) : put());
  }

  #assertDatabase(name: string): void {
    if (this.#state.catalogue.databases.has(name)) return;
    throw new LatticeError('STORE_NOT_FOUND', `database not found: ${name}`);
  }

  #assertPolicy(database: string, name: string): void {
    this.#assertDatabase(database);
    if (this.#state.catalogue.databases.get(database)?.policies.has(name)) return;
    throw new LatticeError('STORE_NOT_FOUND', `retention policy not found: ${name}`);
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new LatticeError('LOG_CLOSED', 'The store is closed.');
  }
}

function sizeOf(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.size ?? 0;
}

/** Combines the outcomes of a body's slices, keeping the first slice's malformed lines. */
function joined(before: WriteOutcome, next: WriteOutcome): WriteOutcome {
  return {
    ...next,
    stored: before.stored + next.stored,
    malformed: before.malformed.length > 0 ? before.malformed : next.malformed,
    dropped: before.dropped + next.dropped,
    ...(before.dropReason === undefined ? {} : { dropReason: before.dropReason }),
  };
}

/** Cuts [start, end) offset pairs out of the body. */
function without(body: Uint8Array, ranges: readonly number[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let start = 0;
  for (let at = 0; at < ranges.length; at += 2) {
    parts.push(body.subarray(start, ranges[at]));
    start = ranges[at + 1] as number;
  }
  parts.push(body.subarray(start));
  return parts;
}

function summaryOf({ files, chunks, damaged, bytes }: JobResult): Maintenance {
  return { files: files.length, chunks, damaged, points: files.reduce((sum, { rows }) => sum + rows, 0), bytes };
}
