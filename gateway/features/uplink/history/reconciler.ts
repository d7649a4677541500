import type { Random } from '../../../../core/base/random/index.ts';
import { bucketStart, DAY_MS, HOUR_MS, minus, type Span, union } from '../../../../core/base/time/index.ts';
import { ALL_TIME, msOf } from '../../../../core/history/index.ts';
import { byKey, digestOf, SUSPECTS_MAX, type Task, tokenOf, VERDICT, WINDOW } from '../../../../core/hub/history.ts';
import { MEASUREMENTS, type Point } from '../../../../core/protocol/index.ts';
import type { Archive } from '../../../archive/archive.ts';
import type { Edit, EditLog } from '../../../edits/index.ts';
import { deviceAtHub } from '../device-name.ts';
import { BATCH_BYTES } from '../pace.ts';
import type { Outbox } from './outbox.ts';
import { type Evidence, overlap, type Retiming, readingsIn, suspectsIn } from './window.ts';

/** How many times a time window's readings are resent to the hub before the window is reported as still differing. */
const ATTEMPTS = 3;
/** Each periodic comparison with the hub (a round) covers the new readings, and also rechecks this much of the older history. */
const SWEEP_MS = 2 * HOUR_MS;
const DAYS_WATCHED = 2_000;
const BLOCK_DAYS = 28;
const LOSSES_KEPT = 64;
/** A round recomputes the daily checksums for the last `recentMs`, then goes back `stepMs` at a time until it has read `values` values. */
const SUMMED = { recentMs: DAY_MS, stepMs: 7 * DAY_MS, values: 5_000_000 };
const BYTES = { value: 4, reading: 56, suspect: 56 };

/** The leader's progress in syncing history with the hub. Resuming from an outdated plan is safe, and only repeats work. */
export interface Plan {
  /** The id of the site's registration at the hub. A different id shows that the plan was made for an earlier registration. */
  id: string;
  fromMs: number;
  comparedMs: number;
  sweptMs: number;
  /** The time from which the next round continues to recompute older days' checksums, going backwards. */
  summedMs?: number | undefined;
  /**
   * Ids of history edits (renames, merges and deletions). `before` is the last edit before `fromMs`, and `sent` the last that the hub has.
   * `everSent` is the last ever sent: unlike `sent`, it is not reset after a restore.
   */
  edits: { before: string; sent: string; everSent: string };
  /** The ids of edits that were sent to the hub before all of this site's nodes had applied them. */
  unfinished: string[];
  token?: number | undefined;
  /** Set if the hub may have applied renames or merges that the site lost in a restore, and must be asked to reverse them. */
  mustAlign?: boolean;
  /** Set if the hub's readings after `comparedMs` may differ from the site's. The next round then starts ahead of schedule. */
  isInDoubt?: boolean;
  /** The time ranges in which to compare the site's readings with the hub's: `due` in this round, and `again` in the next. */
  due: Span[];
  again: Span[];
  /** Ranges before `fromMs` that must be compared too, because readings with such early timestamps were forwarded live to the hub. */
  early?: Span[];
  differing: Span[];
  accepted: Span[];
  /** The ranges in which the hub has all of the site's readings and may keep others too, as from before a reinstallation. */
  shared?: Span[];
  /**
   * The ranges that have not matched the hub's since the store reported damage in them, and the last edit sent by then. The hub may have
   * the only good copy, even once the loss is accepted, so its values there are not replaced, and are pruned only for later edits.
   */
  damage?: { spans: Span[]; lastEdit: string };
  /** The ids of the stores' settled losses that were added to `damage`. */
  losses?: number[];
  /** A checksum of each day's readings before `comparedMs`. A change reveals writes that bypassed the gateways, such as imports. */
  days: [day: number, checksum: number][];
  /** The hashes that the store itself reports for `days`, summed per BLOCK_DAYS days so that the plan fits in 64 KiB. */
  hashes?: Record<number, number>;
  tags: string[];
  resent: number;
}

export function newPlan(id: string, fromMs: number, site: string, log: EditLog): Plan {
  const before = log.edits.findLast(({ atMs }) => atMs < fromMs)?.id ?? '';
  const empty = {
    unfinished: [],
    due: [],
    again: [],
    early: [],
    differing: [],
    accepted: [],
    shared: [],
    days: [],
    resent: 0,
    sweptMs: 0,
    token: undefined,
  };
  return { ...empty, id, fromMs, comparedMs: fromMs, edits: { before, sent: before, everSent: before }, tags: [site] };
}

export const spanOf = (edit: Edit): Span => (edit.kind === 'delete' ? [edit.fromMs, edit.toMs] : [0, ALL_TIME.toMs]);
export const wrongSpanOf = ([fromMs, toMs, shiftMs]: Retiming): Span => [fromMs + shiftMs, toMs + shiftMs];

export interface ReconcilerOptions {
  site: string;
  archive: Archive;
  log: EditLog;
  random: Random;
  nowMs(): number;
  retimings(): Retiming[];
  send: Outbox['send'];
  /** Waits until a write at the hub shows in its queries. */
  settle(): Promise<void>;
  onProgress(): void;
}

/** Aborts a step that must be planned again, for example because a new edit must be sent first or the hub has lost data. */
class Outdated extends Error {}

/**
 * Keeps the hub's copy of the site's history correct. It first sends the site's deletions, renames and merges in order, then compares the
 * readings in the time ranges of `plan.due` and repairs any differences at the hub.
 */
export class Reconciler {
  readonly plan: Plan;
  readonly #options: ReconcilerOptions;
  #isNumeric: boolean;
  /** The store's hash of each day, as it was when the day's checksum was last computed. */
  #hashes = new Map<number, number>();

  constructor(plan: Plan, options: ReconcilerOptions) {
    this.plan = plan;
    this.#options = options;
    this.#isNumeric = options.archive.victoria !== undefined;
  }

  /** Queues time ranges for comparison with the hub, both now and in the next round, since some readings may still be in transit now. */
  recheck(spans: Span[]): void {
    this.plan.due = union(this.plan.due, spans);
    this.plan.again = union(this.plan.again, spans);
  }

  /** Sends all edits and compares all history again, after either end was restored. */
  startOver(): void {
    const edits = { ...this.plan.edits, sent: this.plan.edits.before };
    Object.assign(this.plan, { token: undefined, due: [[0, ALL_TIME.toMs]], edits, mustAlign: true, isInDoubt: true });
  }

  /**
   * `spans` are time ranges whose readings never reached the hub. The parts that the site's retention has already deleted cannot be resent,
   * so they are recorded as differing.
   */
  async noteMissed(spans: Span[]): Promise<void> {
    if (spans.length === 0) return;
    const floorMs = await this.#options.archive.floorMs(this.#options.nowMs());
    this.plan.differing = union(this.plan.differing, minus(spans, [[floorMs, ALL_TIME.toMs]]));
  }

  /**
   * Sends an empty request, and resolves with whether the hub still has everything that it has acknowledged. If not, the whole history is
   * queued for comparison again.
   */
  async probe(): Promise<boolean> {
    await this.#ask(() => [{ type: 'compare', windows: [] }]).catch(ignoreOutdated);
    return this.plan.token !== undefined;
  }

  /**
   * Queues a round of comparisons: the new time up to `toMs`, the days whose checksums have changed, and a slice of older history. With
   * `isBackfill`, the checksums of all days are recomputed.
   */
  async beginRound(toMs: number, isBackfill = false): Promise<void> {
    const { plan } = this;
    const [startMs] = await this.#wanted();
    const { checksums, hashes, summedMs } = await this.#refreshedDays(isBackfill);
    const known = new Map(plan.days);
    const changed = [...checksums]
      .sort(([a], [b]) => a - b)
      .slice(-DAYS_WATCHED)
      .filter(([day, sum]) => Math.abs(sum - (known.get(day) ?? 0)) > 1e-13 * Math.abs(sum))
      .map(([day]): Span => [day * DAY_MS, (day + 1) * DAY_MS])
      // Skips the day that retention is deleting, since its checksum changes in every round.
      .filter(([dayMs]) => dayMs >= startMs || startMs === plan.fromMs);
    const added: Span = [Math.max(plan.fromMs, plan.comparedMs), toMs];
    await this.#addChecksums(checksums, added);
    const days = [...checksums].sort(([a], [b]) => a - b);
    const older = days.findLast(([day]) => Math.max(startMs, day * DAY_MS) < plan.sweptMs)?.[0];
    const sweptMs = older === undefined ? toMs : Math.min(plan.sweptMs, (older + 1) * DAY_MS);
    const swept = minus([[sweptMs - SWEEP_MS, sweptMs]], [...plan.differing, ...plan.accepted, ...(plan.shared ?? [])]);
    plan.due = union(plan.due, [added, ...changed, ...swept, ...plan.again]);
    plan.again = union(
      plan.again.map((span) => overlap(span, added)),
      [],
    );
    Object.assign(plan, { comparedMs: toMs, summedMs, sweptMs: sweptMs - SWEEP_MS, days: days.slice(-DAYS_WATCHED) });
    this.#hashes = hashes;
    plan.hashes = byBlock(hashes);
  }

  /** Sends one edit, or compares a day. Resolves with false if nothing can be done now. */
  async step(): Promise<boolean> {
    if (this.plan.mustAlign)
      return this.#align()
        .catch(ignoreOutdated)
        .then(() => true);
    const edit = this.#nextEdit;
    const status = edit && this.#options.log.statusOf(edit.id);
    // An edit that only waits for an offline node can be sent, since the site's other stores have applied it.
    const isReady = status
      ? status.state === 'done' || (status.state === 'waiting' && status.passes > 0)
      : this.plan.due.length + (this.plan.early?.length ?? 0) > 0;
    const compare = (): Promise<void> => (this.plan.due.length > 0 ? this.#compareNewest() : this.#compareEarly());
    if (isReady) await (edit ? this.#sendEdit(edit) : compare()).catch(ignoreOutdated);
    return isReady;
  }

  get hasEdits(): boolean {
    return this.#nextEdit !== undefined;
  }

  get #nextEdit(): Edit | undefined {
    return this.#options.log.edits.find(({ id }) => id > this.plan.edits.sent);
  }

  get #evidence(): Evidence {
    const { archive, site, log, retimings } = this.#options;
    const edits = log.edits.filter(({ id }) => id > this.plan.edits.before);
    return { archive, site, tags: this.plan.tags, edits, retimings: retimings(), isNumeric: this.#isNumeric };
  }

  async #wanted(): Promise<Span> {
    const { archive, nowMs } = this.#options;
    return [Math.max(this.plan.fromMs, await archive.floorMs(nowMs())), this.plan.comparedMs];
  }

  /**
   * Recomputes the checksums of the most recent days, and of a limited number of older days (all of them with `isWhole`). Skips a day if
   * the store's own hash of it has not changed since its checksum was last computed.
   */
  async #refreshedDays(isWhole: boolean) {
    const { fromMs, comparedMs, days, summedMs } = this.plan;
    const checksums = new Map(days);
    // Reads the store's hashes before computing the checksums, so that a write in between is detected in the next round.
    const { spans, byDay } = await this.#options.archive.hashes(this.plan.tags);
    const [oldest, today] = [days.at(-DAYS_WATCHED)?.[0] ?? 0, Math.floor(comparedMs / DAY_MS)];
    const summed = [...byDay].filter(([day]) => day < today && checksums.has(day));
    const blocks = byBlock(summed);
    const hashes = new Map(
      summed.filter(
        ([day, hash]) => this.#hashes.get(day) === hash || blocks[blockOf(day)] === this.plan.hashes?.[blockOf(day)],
      ),
    );
    const changed = [...new Set([...checksums.keys(), ...byDay.keys()])].filter(
      (day) => day >= oldest && !hashes.has(day),
    );
    const unchanged = minus(
      spans,
      changed.map((day) => [day * DAY_MS, (day + 1) * DAY_MS]),
    );
    const refresh = async (span: Span): Promise<number> => {
      for (const day of changed.filter((one) => one * DAY_MS >= span[0] && one * DAY_MS < span[1])) {
        checksums.delete(day);
        if (day < today && (day + 1) * DAY_MS > fromMs && byDay.has(day)) hashes.set(day, byDay.get(day) as number);
      }
      let values = 0;
      for (const part of minus([overlap(span, [fromMs, comparedMs])], unchanged))
        values += await this.#addChecksums(checksums, part);
      return values;
    };
    let toMs = bucketStart(comparedMs - SUMMED.recentMs, DAY_MS);
    await refresh([toMs, ALL_TIME.toMs]);
    if (!isWhole) toMs = Math.min(toMs, summedMs ?? toMs);
    for (let left = SUMMED.values, { stepMs } = SUMMED; toMs > fromMs && (left > 0 || isWhole);) {
      const values = await refresh([toMs - stepMs, toMs]);
      left -= values;
      toMs -= stepMs;
      stepMs = values === 0 && !byDay.has(toMs / DAY_MS) ? 2 * stepMs : SUMMED.stepMs;
    }
    return { checksums, hashes, summedMs: toMs > fromMs ? toMs : undefined };
  }

  /** Resolves with the number of values in the range. */
  async #addChecksums(checksums: Map<number, number>, span: Span): Promise<number> {
    const [{ archive }, series] = [this.#options, { tags: { site: this.plan.tags } }];
    // If the sum fails, as on an overflow, the checksum uses the counts alone.
    const sums = await archive.days(series, span, 'sum').catch(() => undefined);
    const counts = [...(await archive.days(series, span))];
    for (const [ms, count] of counts)
      checksums.set(ms / DAY_MS, (checksums.get(ms / DAY_MS) ?? 0) + count * Math.PI + (sums?.get(ms) ?? 0));
    return counts.reduce((sum, [, count]) => sum + count, 0);
  }

  async #align(): Promise<void> {
    const moves = this.#options.log.edits.flatMap(({ kind, id }) => (kind === 'delete' ? [] : tokenOf(id)));
    await this.#ask(() => [{ type: 'align', moves }]);
    this.plan.mustAlign = false;
  }

  async #sendEdit(given: Edit): Promise<void> {
    const [{ plan }, { site }] = [this, this.#options];
    const named = (name: string): string => (name.includes('*') ? name : deviceAtHub(site, site, name));
    const { id, summary: _, eras: __, ...rest } = given;
    const edit =
      rest.kind === 'delete'
        ? { ...rest, devices: rest.devices.map(named) }
        : {
            kind: rest.kind,
            from: named(rest.from),
            to: named(rest.to),
            atMs: Math.floor(Math.min(rest.atMs, (rest.untilMs ?? ALL_TIME.toMs) - 1)),
          };
    const wasDone = this.#options.log.statusOf(id).state === 'done';
    const isRepeated = id <= plan.edits.everSent;
    const [verdict, isPartial] = await this.#ask(() => [{ type: 'edit', id, edit, isRepeated }]);
    if (isPartial) plan.isInDoubt = true;
    if (verdict === VERDICT.unsupported)
      plan.differing = union(plan.differing, [overlap(spanOf(given), [plan.fromMs, given.atMs])]);
    else this.recheck([spanOf(given)]);
    if (!wasDone) plan.unfinished.push(id);
    plan.edits = { ...plan.edits, sent: id, everSent: isRepeated ? plan.edits.everSent : id };
  }

  /**
   * Compares and repairs the newest part of `plan.due`, at most a day. It skips times in which the site has no readings, deletion marks or
   * clock-corrected readings, since the hub may keep readings that the site no longer has.
   */
  async #compareNewest(): Promise<void> {
    const [{ plan }, { archive, tags, retimings }] = [this, this.#evidence];
    const [due, wanted] = [plan.due.at(-1) as Span, await this.#wanted()];
    const sources = [[...wanted, 0] as Retiming, ...retimings].flatMap(([fromMs, toMs, shiftMs]) =>
      [MEASUREMENTS.reading, MEASUREMENTS.deletion].map(async (measurement): Promise<Span[]> => {
        const span = overlap([fromMs, toMs], [due[0] - shiftMs, due[1] - shiftMs]);
        // `archive.pages` counts the values in its entire range before it yields the newest page. Only that page is needed, so the last day
        // is tried first, and the full span only if that day is empty.
        for (const part of [overlap(span, [span[1] - DAY_MS, span[1]]), span])
          for await (const page of archive.pages({ tags: { site: tags }, measurement }, part))
            return [wrongSpanOf([...page, shiftMs])];
        return [];
      }),
    );
    const pages = (await Promise.all(sources)).flat();
    const fromMs = Math.max(due[0], ...pages.map(([ms]) => ms));
    const windows: Span[] = [];
    for (let toMs = Math.max(fromMs, ...pages.map(([, ms]) => ms)); toMs > fromMs; toMs = (windows.at(-1) as Span)[0])
      windows.push([Math.max(fromMs, bucketStart(toMs - 1, HOUR_MS), ...wanted.filter((ms) => ms < toMs)), toMs]);
    const isWanted = ([ms]: Span): boolean => ms >= wanted[0] && ms < wanted[1];
    const differing = await this.#repair(windows, isWanted);
    plan.differing = union(minus(plan.differing, windows.filter(isWanted)), differing);
    plan.due = minus(plan.due, [[fromMs, due[1]]]);
  }

  async #compareEarly(): Promise<void> {
    const [{ plan }, { archive }] = [this, this.#options];
    const span = overlap(plan.early?.[0] as Span, [0, plan.fromMs]);
    for await (const [fromMs, toMs] of archive.pages({ tags: { site: plan.tags } }, span)) {
      const windows: Span[] = [];
      for (let ms = bucketStart(fromMs, HOUR_MS); ms < toMs; ms += HOUR_MS)
        windows.push(overlap([ms, ms + HOUR_MS], [fromMs, toMs]));
      const differing = await this.#repair(windows, () => true);
      plan.differing = union(minus(plan.differing, windows), differing);
    }
    plan.early?.shift();
  }

  /**
   * Compares time windows with the hub, resends those that differ, and resolves with those that still do. For a window that fails
   * `isWanted`, nothing is resent: the hub only removes readings that the site has since deleted, renamed or given another time.
   */
  async #repair(all: Span[], isWanted: (span: Span) => boolean): Promise<Span[]> {
    const rejected = new Set<Span>();
    for (let spans = all, attempt = 0; ; attempt++) {
      const evidence = this.#evidence;
      const read: { span: Span; points: Point[] }[] = [];
      for (const span of spans) {
        const points = await readingsIn(evidence, span, () => this.#noteDamage([span]));
        if (points.length > 0 || (await suspectsIn(evidence, span)).length > 0) read.push({ span, points });
      }
      if (read.length === 0) return [];
      await this.#noteSettledLosses();
      const windows = read.map(({ span, points }): [Span, number, number] => [
        span,
        ...digestOf(points, evidence.isNumeric),
      ]);
      const ack = await this.#ask(() => [{ type: 'compare', windows }]);
      const differing = read.filter((_, at) => ack[at + 1] !== WINDOW.equal);
      const [{ damage }, equal] = [this.plan, read.flatMap((one) => (differing.includes(one) ? [] : [one.span]))];
      if (damage) damage.spans = union(minus(damage.spans, equal), []);
      // In a `shared` window the hub may rightly hold extra readings, as from before a reinstallation, so the digests may never match. Such
      // a window counts as repaired once its readings have been sent and the hub's outdated copies deleted.
      const shared = read.filter((_, at) => ack[at + 1] === WINDOW.shared).map(({ span }) => span);
      const isLast = (span: Span): boolean => attempt > 0 && shared.includes(span) && !rejected.has(span);
      if (attempt === ATTEMPTS) return differing.map(({ span }) => span).filter(isWanted);
      for (const { span, points } of differing) {
        // Pruning deletes the hub's outdated copies, such as readings under a device's old name. A shared window is not pruned after the
        // hub rejected a write to it, since the copy under the old name may then be the hub's only one.
        const mayPrune = !isWanted(span) || (attempt > 0 && !(shared.includes(span) && rejected.has(span)));
        const lost = damage?.spans.some(([fromMs, toMs]) => fromMs < span[1] && toMs > span[0]) ? damage : undefined;
        const edits = evidence.edits.filter(({ id }) => id > (lost?.lastEdit ?? ''));
        const suspects = mayPrune ? await suspectsIn({ ...evidence, edits }, span) : [];
        await this.#inParts(
          suspects,
          () => BYTES.suspect,
          (part) => [{ type: 'prune', span, suspects: part }],
        );
        if (!isWanted(span) || (isLast(span) && suspects.length === 0)) continue;
        const isStored = await this.#write(span, points, evidence, lost && true);
        if (!isStored) rejected.add(span);
        this.plan.resent += points.length;
        this.#options.onProgress();
      }
      this.plan.shared = union(this.plan.shared ?? [], shared.filter(isLast));
      spans = differing.map(({ span }) => span).filter((span) => isWanted(span) && !isLast(span));
      if (spans.length > 0 && evidence.isNumeric) await this.#options.settle();
    }
  }

  #noteDamage(spans: Span[]): void {
    const { damage, edits } = this.plan;
    this.plan.damage = { spans: union(damage?.spans ?? [], spans), lastEdit: edits.everSent };
  }

  /** Notes the losses that were accepted before a comparison met them. Call it after reading, since one can be accepted at any time. */
  async #noteSettledLosses(): Promise<void> {
    const { plan } = this;
    for (const { id, spans } of await this.#options.archive.settledLosses()) {
      if (plan.losses?.includes(id)) continue;
      plan.losses = [...(plan.losses ?? []), id].slice(-LOSSES_KEPT);
      this.#noteDamage(spans);
      // The hours that still match need no protection.
      plan.again = union(
        plan.again,
        spans.map((span) => overlap(span, [0, ALL_TIME.toMs])),
      );
    }
  }

  /**
   * Sends readings to the hub, keeping those of one millisecond in one request if they fit. The hub needs all readings of a millisecond
   * together to find duplicates that it has stored under another device name.
   */
  #write(span: Span, points: Point[], { isNumeric }: Evidence, isFillOnly?: true): Promise<boolean> {
    const byTime = [...Map.groupBy(points, msOf).values()];
    const isOrdered = byTime.every((same) => same.length <= SUSPECTS_MAX && bytesOf(same) <= BATCH_BYTES.first);
    // `BYTES.reading` is a minimum size per reading, so that no request has more readings than the hub accepts.
    const sizeOf = (same: Point[]): number => Math.max(bytesOf(same), (same.length - 1) * BYTES.reading);
    return this.#inParts(isOrdered ? byTime : [...byKey(points, isNumeric).values()], sizeOf, (part) => [
      { type: 'write', span, isOrdered: isOrdered && !isFillOnly, isFillOnly },
      part.flat(),
    ]);
  }

  /**
   * Sends `items` to the hub in as many requests as the size limit requires. Resolves with false if any may have been only partly applied.
   */
  async #inParts<T>(
    items: T[],
    sizeOf: (item: T) => number,
    taskOf: (part: T[]) => [Task, Point[]?],
  ): Promise<boolean> {
    let isWhole = true;
    for (let from = 0, to = 0; from < items.length; from = to) {
      const [, isPartial] = await this.#ask((bytesMax) => {
        let room = bytesMax - sizeOf(items[from] as T);
        for (to = from + 1; to < Math.min(items.length, from + SUSPECTS_MAX) && room > 0; to++)
          room -= sizeOf(items[to] as T);
        return taskOf(items.slice(from, to));
      });
      if (isPartial) isWhole = false;
    }
    return isWhole;
  }

  async #ask(build: (bytesMax: number) => [Task, Point[]?]): Promise<Uint8Array> {
    const [{ plan }, { send, random }] = [this, this.#options];
    const token = random.below(2 ** 32);
    const [first] = build(0);
    const isProbe = first.type === 'compare' && first.windows.length === 0;
    const isUrgent = isProbe || first.type === 'edit' || first.type === 'align';
    const ack = await send((bytesMax) => {
      const [task, points = []] = build(bytesMax);
      if (!isUrgent && this.#nextEdit) throw new Outdated();
      return [{ task, token, after: plan.token, isNumeric: this.#isNumeric }, points];
    }, isUrgent);
    if (ack[0] === VERDICT.done) plan.token = token;
    else if (ack[0] === VERDICT.unsupported && 'span' in first) plan.differing = union(plan.differing, [first.span]);
    else if (ack[0] === VERDICT.lost) {
      this.startOver();
      [plan.accepted, plan.shared] = [[], []];
      throw new Outdated();
    } else if (ack[0] === VERDICT.numeric) {
      this.#isNumeric = true;
      if (isProbe) return this.#ask(build);
      throw new Outdated();
    }
    return ack;
  }
}

const blockOf = (day: number): number => Math.floor(day / BLOCK_DAYS);

function byBlock(hashes: Iterable<[day: number, hash: number]>): Record<number, number> {
  const blocks: Record<number, number> = {};
  for (const [day, hash] of hashes) blocks[blockOf(day)] = ((blocks[blockOf(day)] ?? 0) + hash) >>> 0;
  return blocks;
}

const bytesOf = (points: Point[]): number =>
  points
    .flatMap(({ fields }) => Object.values(fields))
    .reduce<number>((sum, one) => sum + (typeof one === 'string' ? one.length : BYTES.value), 0);

function ignoreOutdated(error: unknown): void {
  if (!(error instanceof Outdated)) throw error;
}
