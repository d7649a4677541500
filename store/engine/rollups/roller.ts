import { LatticeError } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/serial.ts';
import {
  bucketStart,
  type Clock,
  DAY_MS,
  inBuckets,
  minus,
  type Span,
  union,
  without,
} from '../../../core/base/time/index.ts';
import type { RollupOutcome, RollupRequest } from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../../../core/protocol/index.ts';
import type { DatabaseRecord, PolicyRecord } from '../catalogue/index.ts';
import { hasRollups, keepMsOf, noteExpired } from '../horizon.ts';
import { ALL_TIME, type StoredBacklog } from '../rollup-backlog.ts';
import { watchAll } from '../rollup-watch.ts';
import { nextSiteTime, UNSET_CLOCK_BEFORE_MS } from '../site-time.ts';
import type { Database, Progress, RetentionPolicy, WriteOutcome, WriteRequest } from '../types.ts';
import { DeviceRollups, type Update } from './device-rollups.ts';
import { bucketOf, inStoredOrder, runsIn } from './summaries.ts';

const { '1m': MINUTE_MS, '1h': HOUR_MS } = ROLLUP_BUCKET_MS;
/** Grace period after a minute ends; a later reading causes a recomputation. */
const REST_MS = 10_000;
/** Time and output budget between yields to other requests. */
const TURN_MS = 10;
const TURN_CHARACTERS = 64 * 1024;
/** The length of history whose postponed minute rollups are written in one step. After a step, the readings that it covered may expire. */
const STEP_MS = 4 * DAY_MS;
const HOLD_MS = HOUR_MS;
/** The longest that a forward clock jump is distrusted when raw readings are kept forever, so that rollups do not expire early. */
const JUMP_WAIT_MS = 30 * DAY_MS;
const NO_ROOM =
  'The minute rollups of expiring readings do not fit. Free some space, delete readings, or lower retention.minutesDays.';

type Written = Pick<RollupOutcome, 'minutes' | 'hours'>;

export interface RollerHost {
  record: DatabaseRecord;
  view: Database;
  clock: Pick<Clock, 'monotonicMs'>;
  openedMs: number;
  ownMs(): number;
  /** Records the damage that reads have met. */
  noticeDamage(): void;
  /** The time from which a policy's retention counts back. */
  nowNs(policy: PolicyRecord): bigint;
  space: { prepareMinutes(): Promise<boolean>; sweepIfLow(): Promise<void> };
  /** Yields to other requests, and resolves when there is room for more in-memory points. */
  pause(): Promise<void>;
  /** Must apply the write synchronously, so that no delete falls between computing a rollup and writing it. */
  commit(request: WriteRequest): Promise<WriteOutcome>;
  /** Makes all in-memory points durable. */
  seal(): Promise<void>;
  save(backlog: StoredBacklog): Promise<void>;
}

/** Processes one database's rollup backlog and advances its expiry time. Runs are serialized. */
export class Roller {
  readonly #host: RollerHost;
  #reportedAtMs: number;
  readonly #inTurn = serial();
  /** Set after a failed write, whose rollups may be in memory only. */
  #isUnsynced = false;
  /** Whether, in this run, new readings may have timestamps that are too early. */
  #mayBeBehind = false;

  constructor(host: RollerHost) {
    this.#host = host;
    this.#reportedAtMs = host.openedMs;
  }

  /** Rejects with a write's error, or with STORE_REJECTED after rolling up everything else. */
  run(request: RollupRequest, progress?: Progress): Promise<RollupOutcome> {
    const reportedAtMs = this.#host.clock.monotonicMs();
    return this.#inTurn(() => this.#run(request, reportedAtMs, progress));
  }

  /** Works off the backlog up to the time of the last run, so it needs no leader. The next run reports any refused rollup. */
  catchUp(): Promise<void> {
    return this.#inTurn(async () => {
      const { record, save } = this.#host;
      const { nowMs } = record.backlog.time;
      if (nowMs === undefined || !hasRollups(record)) return;
      const outcome = { minutes: 0, hours: 0, kept: 0, isTimeTrusted: false };
      await this.#rollUp(bucketStart(nowMs - REST_MS, MINUTE_MS), outcome);
      for (const policy of record.policies.values()) noteExpired(policy);
      await save(record.backlog.snapshot());
    });
  }

  /** Writes all postponed minute rollups, and then runs `change`, after which they could no longer be computed from the readings. */
  detach(change: () => Promise<void>): Promise<void> {
    return this.#inTurn(async () => {
      await this.#writeMinutes(() => ALL_TIME[1], { minutes: 0, hours: 0 });
      await change();
    });
  }

  async #run(request: RollupRequest, reportedAtMs: number, progress?: Progress): Promise<RollupOutcome> {
    const { nowMs, isTimeDoubtful, isExpiringOnly } = request;
    const { record, view, ownMs, save } = this.#host;
    const { backlog } = record;
    const keepMs = keepMsOf(view.defaultPolicy);
    const elapsedMs = reportedAtMs - this.#reportedAtMs;
    this.#reportedAtMs = reportedAtMs;
    const { isTrusted, ...time } = nextSiteTime(backlog.time, {
      reportedMs: isTimeDoubtful ? undefined : nowMs,
      elapsedMs,
      ownMs: ownMs(),
      waitMsMax: Number.isFinite(keepMs) ? keepMs : JUMP_WAIT_MS,
    });
    backlog.time = time;
    const { hold } = backlog;
    // Only a clock that may be behind suspends expiry: readings with future timestamps are far from expiring.
    this.#mayBeBehind = !isTrusted && (isTimeDoubtful || nowMs < (time.nowMs ?? ALL_TIME[1]));
    const leftMs = this.#mayBeBehind ? HOLD_MS : (hold?.leftMs ?? 0) - elapsedMs;
    backlog.hold = hold && leftMs > 0 ? { fromMs: hold.fromMs, leftMs } : undefined;
    const outcome: RollupOutcome = { minutes: 0, hours: 0, kept: 0, isTimeTrusted: isTrusted };
    let refusal: string | undefined;
    if (hasRollups(record)) {
      const untilMs = isExpiringOnly ? Math.max(ALL_TIME[0], nowMs - keepMs + 2 * HOUR_MS) : nowMs - REST_MS;
      refusal = await this.#rollUp(bucketStart(untilMs, MINUTE_MS), outcome, progress);
    } else if (this.#mayBeBehind) this.#hold(ALL_TIME[0]);
    for (const policy of record.policies.values()) noteExpired(policy);
    await save(backlog.snapshot());
    await this.#writeMinutes(() => this.#expiringMs, outcome, progress);
    assertAccepted(refusal);
    return outcome;
  }

  /** The end of the hour whose readings are expiring. */
  get #expiringMs(): number {
    const { record, view } = this.#host;
    const dueMs = (record.backlog.time.nowMs ?? ALL_TIME[0]) - keepMsOf(view.defaultPolicy);
    return Math.max(ALL_TIME[0], bucketStart(dueMs, HOUR_MS) + HOUR_MS);
  }

  /**
   * Stores the minute rollups before `beforeMs()` that are so far only computed on demand, oldest first. `beforeMs` is called again for
   * each step, since the retention may change meanwhile.
   */
  async #writeMinutes(beforeMs: () => number, written: Written, progress?: Progress): Promise<void> {
    const { record, view, clock, space, pause, save } = this.#host;
    const { backlog } = record;
    const partialBeforeMs = { '1m': ALL_TIME[1], '1h': ALL_TIME[1] };
    const rules = { untilMs: ALL_TIME[0], writtenBeforeMs: ALL_TIME[1], partialBeforeMs };
    const due = (): Span | undefined => without(backlog.unwritten, [beforeMs(), ALL_TIME[1]])[0];
    for (let span = due(), days = 0; span !== undefined; span = due()) {
      const { edits } = backlog;
      const fromMs = await this.#firstNeededMs(span);
      // If the span starts with over an hour that needs no rollups, skip that part in a separate step, which needs no disk space.
      const toMs = fromMs > span[0] + HOUR_MS ? fromMs : Math.min(span[1], bucketStart(fromMs + STEP_MS, HOUR_MS));
      progress?.(Math.floor(days), Math.ceil(days + (span[1] - fromMs) / DAY_MS), 'days');
      if (fromMs < toMs) {
        let hasRoom = await space.prepareMinutes();
        await this.#sync();
        const all = new DeviceRollups(view, rules).updates(() => [[fromMs, toMs]]);
        for (const updates of inTurns(all, clock)) {
          if (!hasRoom && updates.some(({ lines }) => lines['1m'].length > 0))
            throw new LatticeError('DISK_FULL', NO_ROOM);
          assertAccepted(await this.#write(updates, written));
          hasRoom = await space.prepareMinutes();
          await pause();
        }
      }
      // Repeat this step if a device was renamed or a policy changed while it ran, since it may have missed a device.
      if (edits !== backlog.edits) continue;
      days += (toMs - fromMs) / DAY_MS;
      backlog.unwritten = without(backlog.unwritten, [ALL_TIME[0], toMs]);
      await save(backlog.snapshot());
      await space.sweepIfLow();
    }
  }

  /** The time in a span from which minute rollups must be written. Before it, there are no readings or the rollups would be expired. */
  async #firstNeededMs([startMs, endMs]: Span): Promise<number> {
    const { record, view, nowNs, pause } = this.#host;
    const policy = record.policies.get('1m');
    const fromMs = policy ? Math.max(startMs, Number(nowNs(policy) / 1_000_000n) - keepMsOf(policy)) : endMs;
    const raw = view.defaultPolicy?.measurement(MEASUREMENTS.reading);
    let firstMs = endMs;
    for (const [at, series] of inStoredOrder(raw?.series()).entries()) {
      if (raw === undefined || firstMs <= fromMs) break;
      const [run] = runsIn(raw, series, [fromMs, firstMs]);
      if (run !== undefined) firstMs = Math.max(fromMs, bucketOf(run, run.from, HOUR_MS));
      if (at % 500 === 499) await pause();
    }
    return firstMs;
  }

  async #sync(): Promise<void> {
    if (this.#isUnsynced) await this.#host.seal();
    this.#isUnsynced = false;
  }

  /** Resolves with the reason if a rollup was rejected; its span stays in the backlog. */
  async #rollUp(untilMs: number, outcome: RollupOutcome, progress?: Progress): Promise<string | undefined> {
    const { record, view, clock, pause } = this.#host;
    const { backlog } = record;
    await this.#sync();
    const dueMs = (policy: RetentionPolicy | undefined): number =>
      Math.max(ALL_TIME[0], (backlog.time.nowMs ?? untilMs) - keepMsOf(policy));
    backlog.expiredBeforeMs = Math.max(backlog.expiredBeforeMs, dueMs(view.defaultPolicy));
    // Caps the expiry cutoff at the current time, in case an earlier clock was ahead.
    backlog.expiredBeforeMs = Math.min(backlog.expiredBeforeMs, backlog.time.nowMs ?? untilMs);
    const partialBeforeMs = { '1m': backlog.expiredBeforeMs, '1h': dueMs(view.policy('1m')) };
    const { spans: taken, shared, lateFromMs } = backlog.take(untilMs);
    if (taken.length === 0) return undefined;
    let undone = taken;
    try {
      watchAll(record);
      const rules = { untilMs, partialBeforeMs, writtenBeforeMs: this.#expiringMs };
      backlog.unwritten = union(backlog.unwritten, without(taken, [ALL_TIME[0], rules.writtenBeforeMs]));
      // A mismatch in a damaged span stays on record: it shows that the unreadable rollups may have held more than the readings do.
      const checked = minus(shared, inBuckets(backlog.damaged, HOUR_MS));
      for (const level of ROLLUP_LEVELS) backlog.unmatched[level] = minus(backlog.unmatched[level], checked);
      const byStart = new Map<number, Span[]>();
      // The spans to recompute for one device: those that are stale for all devices, plus the backlog from its own oldest late reading on.
      // A late reading thus does not cause other devices' history to be read again.
      const spansOf = (series: readonly number[]): Span[] => {
        const fromMs = series.reduce((ms, id) => Math.min(ms, lateFromMs.get(id) ?? ms), untilMs);
        return byStart.getOrInsertComputed(fromMs, () => {
          const own = union(shared, without(taken, [Number.NEGATIVE_INFINITY, fromMs]));
          // An hourly rollup is built from all its minute rollups. Where those may have expired, recompute every minute of the hour.
          const old = inBuckets(without(own, [partialBeforeMs['1h'] + HOUR_MS, ALL_TIME[1]]), HOUR_MS);
          return without(union(own, old), [untilMs, ALL_TIME[1]]);
        });
      };
      // The unfinished hour stays in the backlog until its last minute.
      let later: Span[] = [[untilMs, -bucketStart(-untilMs, HOUR_MS)]];
      let refusal: string | undefined;
      await pause();
      for (const updates of inTurns(new DeviceRollups(view, rules).updates(spansOf, progress), clock)) {
        this.#note(updates, outcome);
        const reason = await this.#write(updates, outcome);
        refusal ??= reason;
        if (reason !== undefined)
          later = union(
            later,
            updates.map(({ span }) => span),
          );
        await pause();
      }
      undone = later;
      return refusal;
    } finally {
      backlog.finish(undone);
    }
  }

  #note(updates: readonly Update[], outcome: RollupOutcome): void {
    const { backlog } = this.#host.record;
    this.#host.noticeDamage();
    for (const { kept, oldestMs } of updates) {
      outcome.kept += kept;
      if (oldestMs < (this.#mayBeBehind ? ALL_TIME[1] : UNSET_CLOCK_BEFORE_MS)) this.#hold(oldestMs);
    }
    const [minutes = [], hours = []] = ROLLUP_LEVELS.map((level) =>
      updates.flatMap(({ unmatched }) => unmatched[level]),
    );
    backlog.unmatch('1m', minutes);
    // Hourly rollups are computed from minute rollups, so a mismatch in a minute also affects its hour.
    backlog.unmatch('1h', minutes.concat(hours));
  }

  async #write(updates: readonly Update[], outcome: Written): Promise<string | undefined> {
    const { record, commit } = this.#host;
    record.backlog.isWriting = true;
    const writes = ROLLUP_LEVELS.map((policy) => {
      const body = Buffer.from(updates.flatMap(({ lines }) => lines[policy]).join('\n'));
      return body.length === 0 ? undefined : commit({ database: record.name, policy, body, stampUnitNs: 1_000_000n });
    });
    record.backlog.isWriting = false;
    this.#isUnsynced = true;
    const [minutes, hours] = await Promise.all(writes);
    this.#isUnsynced = false;
    outcome.minutes += minutes?.stored ?? 0;
    outcome.hours += hours?.stored ?? 0;
    return minutes?.dropReason ?? minutes?.malformed[0] ?? hours?.dropReason ?? hours?.malformed[0];
  }

  #hold(fromMs: number): void {
    const { backlog } = this.#host.record;
    backlog.hold = { fromMs: Math.min(fromMs, backlog.hold?.fromMs ?? fromMs), leftMs: HOLD_MS };
  }
}

function assertAccepted(refusal: string | undefined): void {
  if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', `The store refused a rollup: ${refusal}.`);
}

function* inTurns(updates: Iterable<Update>, clock: RollerHost['clock']): Generator<Update[]> {
  let turn: Update[] = [];
  let characters = 0;
  let endMs = clock.monotonicMs() + TURN_MS;
  for (const update of updates) {
    turn.push(update);
    for (const level of ROLLUP_LEVELS) for (const line of update.lines[level]) characters += line.length;
    if (characters < TURN_CHARACTERS && clock.monotonicMs() < endMs) continue;
    yield turn;
    [turn, characters, endMs] = [[], 0, clock.monotonicMs() + TURN_MS];
  }
  yield turn;
}
