import { messageOf } from '../../../../core/base/errors/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import { aborted, DAY_MS, delay, HOUR_MS, minus, type Span, union } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import { ALL_TIME } from '../../../../core/history/index.ts';
import type { ReadingCounts } from '../../../../core/hub/readings.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import type { HistoryProgress } from '../../../../core/operations/hub-history.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { Archive } from '../../../archive/archive.ts';
import type { JsonDoc } from '../../../cluster/crdt/index.ts';
import type { Edit } from '../../../edits/index.ts';
import type { Finding, Needs } from '../../../wiring/index.ts';
import type { Outgoing, Source, SourceContext } from '../source.ts';
import { COLLECTION, historyDocOf, PLAN } from './doc.ts';
import { Outbox } from './outbox.ts';
import { newPlan, type Plan, Reconciler, spanOf, wrongSpanOf } from './reconciler.ts';
import type { Retiming } from './window.ts';

const [NOTES, EARLY] = ['=n.', '=early.'];
/**
 * Durations in send intervals. `round`: between routine comparisons of the site's history with the hub's. `soon`: the shorter wait for a
 * comparison after a change. `inFlight`: the age up to which a reading may still be on its way to the hub.
 */
const INTERVALS = { round: 60, soon: 3, inFlight: 2 };
const EARLY_UNSAVED_MAX = 1_000;
const RETIMINGS_KEPT = 64;
const [SAVE_MS, SETTLE_MS, FLUSH_TIMEOUT_MS] = [5_000, 5_000, 10_000];

/** A node's requests to the leader. They accumulate until the leader acknowledges their `version` in its plan's `seen`. */
interface Notes {
  version: number;
  retimings: Retiming[];
  spans?: Span[];
  missed?: Span[];
  fromMs?: number;
  accepted?: Span[];
  /** Readings have changed in the site's or the hub's store. Their time range is unknown, so all days must be checked. */
  isChanged?: boolean;
}

interface Saved extends Plan {
  /** The site's name at the hub. */
  name?: string;
  branch?: number;
  seen?: Record<string, number>;
  fault?: string | undefined;
  isSending?: boolean;
}

const asksForRound = ([, { fromMs, isChanged }]: [string, Notes]): boolean => fromMs !== undefined || !!isChanged;

type Given = Needs<'cluster' | 'deps' | 'devices' | 'fleet' | 'readings' | 'state'>;

export async function historySources(site: Given, context: SourceContext): Promise<Source[]> {
  if (outputOf(site.config.store).language === undefined) return [];
  const history = new HistorySource(site, context);
  await history.start();
  return [history, { kind: SECTION.edits, next: async (bytesMax) => history.outbox.take(true, bytesMax) }];
}

/**
 * Keeps the hub's copy of the site's history in sync, by running a `Reconciler` on the leader. The reconciler's progress (its plan) is in
 * the CRDT state, so any node can report on it or take it over.
 */
export class HistorySource implements Source {
  readonly kind = SECTION.digests;
  readonly outbox: Outbox;
  readonly #site: Given;
  readonly #context: SourceContext;
  readonly #archive: Archive;
  readonly #doc: JsonDoc;
  readonly #stops: (() => void)[] = [];
  /** The edits (deletions, renames and merges) that this node knew of at its last request to the hub. */
  #edits: readonly Edit[];
  readonly #early: Span[] = [];
  #term = new AbortController();
  #woken = new AbortController();
  readonly #terms = serial();

  constructor(site: Given, context: SourceContext) {
    this.#site = site;
    this.#context = context;
    this.#doc = historyDocOf(site);
    this.#edits = site.fleet.edits.edits;
    this.#archive = new Archive(site.config.store, site.deps);
    this.outbox = new Outbox(() => context.wake());
  }

  async start(): Promise<void> {
    const { cluster, readings, state } = this.#site;
    readings.retimer.onMoved = (span, shiftsMs) => this.#onRetimed(span, shiftsMs);
    for (const moved of readings.retimer.unreported.splice(0))
      if (this.#doc.read(PLAN)) await this.#onRetimed(...moved).catch(() => {});
    this.#stops.push(
      state.shared.state.onChange(({ collection, leaf }) => {
        if (collection === 'edit' || (collection === COLLECTION && leaf.startsWith(NOTES))) this.#woken.abort();
      }),
    );
    this.#stops.push(cluster.agreement.onLeadership((token) => this.#onLeadership(token !== undefined)));
  }

  async stop(): Promise<void> {
    this.#site.readings.retimer.onMoved = undefined;
    for (const stop of this.#stops) stop();
    this.#onLeadership(false);
    await Promise.all([this.#archive.close(), this.#terms.idle()]);
  }

  async next(bytesMax: number): Promise<Outgoing | undefined> {
    this.#recheckLateEdits();
    this.#saveEarly();
    // No comparison runs during a backlog: it would find the buffered readings missing at the hub, and send them twice.
    if (this.#context.source<Source & { counts(): ReadingCounts }>(SECTION.live)?.counts().backlog) return undefined;
    return this.outbox.take(false, bytesMax);
  }

  /** Asks the leader to compare a time range with the hub soon. Set `isMissed` if the hub is known to lack readings in it. */
  recheck([fromMs, toMs]: Span, isMissed = false): void {
    const added: Span[] = [[Math.max(0, Math.floor(fromMs)), Math.min(ALL_TIME.toMs, Math.ceil(toMs) + 1)]];
    this.#note(({ spans = [], missed = [] }) => ({
      spans: union(spans, added),
      missed: union(missed, isMissed ? added : []),
    }));
  }

  /** Extends the history that the hub gets, and compares it all. Resolves when the request is durable. */
  async backfill(fromMs: number): Promise<void> {
    this.#note((notes) => ({ fromMs: Math.max(0, Math.min(fromMs, notes.fromMs ?? fromMs)) }));
    await this.#site.state.shared.flushed(FLUSH_TIMEOUT_MS);
  }

  /**
   * Records the timestamp of an outgoing reading that predates the site's enrolment at the hub. Comparisons normally start at the
   * enrolment, so without this record a hub that is restored from a backup would not get the reading again.
   */
  noteEarly(atMs: number): void {
    if (this.#early.push([Math.floor(atMs), Math.floor(atMs) + 1]) >= EARLY_UNSAVED_MAX) this.#saveEarly();
  }

  #saveEarly(): void {
    const added = minus(this.#early.splice(0), [[this.#plan.fromMs, ALL_TIME.toMs]]);
    const leaf = EARLY + this.#site.config.id;
    if (added.length > 0) this.#doc.write(leaf, union(this.#doc.read<Span[]>(leaf) ?? [], added));
  }

  /** Asks the leader to check all days for changed readings and sync them to the hub, as is needed after an import. */
  noteChanged(): void {
    this.#note(() => ({ isChanged: true }));
  }

  onAdmitted(isHubBehind: boolean): void {
    if (isHubBehind) this.noteChanged();
    this.#woken.abort();
  }

  acceptDifferences(): void {
    this.#note(({ accepted = [] }) => ({ accepted: union(accepted, this.progress.differing) }));
  }

  get progress(): HistoryProgress {
    const plan = this.#plan;
    const { fromMs, comparedMs, due, resent, fault } = plan;
    const unseen = this.#unseen(plan);
    const editsLeft = this.#site.fleet.edits.edits.filter(({ id }) => id > plan.edits.sent).length;
    const daysLeft = plan.days.filter(([day]) =>
      due.some(([from, to]) => from < (day + 1) * DAY_MS && to > day * DAY_MS),
    ).length;
    const differing = minus(plan.differing, [...plan.accepted, ...unseen.flatMap(([, { accepted = [] }]) => accepted)]);
    return {
      fromMs,
      comparedMs,
      isBusy: editsLeft + due.length + unseen.length > 0 || this.#isOutdated(plan),
      daysLeft,
      editsLeft,
      resent,
      differing,
      fault,
    };
  }

  /** Whether the hub waits for a backfill, a repair or an edit. A routine comparison does not count. */
  get isSending(): boolean {
    const plan = this.#plan;
    const isAsked = this.#unseen(plan).some(asksForRound) || this.#isOutdated(plan);
    return isAsked || plan.isSending === true || this.progress.editsLeft > 0;
  }

  findings(): Finding[] {
    const { differing, fault } = this.progress;
    const [from = '', to = ''] = [differing[0]?.[0], differing.at(-1)?.[1]].map((ms) =>
      new Date(ms ?? 0).toISOString().slice(0, 16),
    );
    const hours = Math.ceil(differing.reduce((sum, [fromMs, toMs]) => sum + toMs - fromMs, 0) / HOUR_MS);
    return [
      ...(hours > 0 ? [findingOf('HUB_DIFFERS', { aspect: 'uplink-differs' }, { hours, from, to })] : []),
      ...(fault ? [findingOf('HUB_DIFFERS', { aspect: 'uplink-comparison' }, { cause: fault })] : []),
    ];
  }

  /**
   * Requests another comparison for each edit that this node learned of late, since the node may have sent unedited readings after the
   * leader's last comparison.
   */
  #recheckLateEdits(): void {
    const { fleet, clock, config } = this.#site;
    const { edits } = fleet.edits;
    if (edits === this.#edits) return;
    const known = new Set(this.#edits.map(({ id }) => id));
    for (const edit of edits) {
      const isLate = Math.abs(clock.wallMs() - edit.atMs) > INTERVALS.inFlight * config.uplink.intervalMs;
      if (isLate && !known.has(edit.id)) this.recheck(spanOf(edit));
    }
    this.#edits = edits;
  }

  #onLeadership(isLeader: boolean): void {
    this.#term.abort();
    this.#woken.abort();
    this.outbox.withdraw(this.#term.signal.reason);
    this.#term = new AbortController();
    const { signal } = this.#term;
    if (isLeader) void this.#terms(() => this.#lead(signal));
  }

  async #lead(signal: AbortSignal): Promise<void> {
    const { config, clock, deps, fleet, state } = this.#site;
    const { intervalMs } = config.uplink;
    while (state.shared.isCatchingUp && !signal.aborted) await delay(clock, 1_000, signal);
    const plan = structuredClone(this.#plan);
    let [roundMs, savedMs, failures] = [clock.monotonicMs() + INTERVALS.soon * intervalMs, Number.NEGATIVE_INFINITY, 0];
    const save = (isForced = false): void => {
      if (signal.aborted || (!isForced && clock.monotonicMs() - savedMs < SAVE_MS)) return;
      savedMs = clock.monotonicMs();
      this.#doc.write(PLAN, plan);
    };
    const reconciler = new Reconciler(plan, {
      site: config.site,
      archive: this.#archive,
      log: fleet.edits,
      random: deps.random.fork(`history ${clock.wallMs()}`),
      nowMs: () => clock.wallMs(),
      retimings: () => this.#notes.flatMap(([, { retimings }]) => retimings),
      send: (build, isEdit) => (signal.aborted ? Promise.reject(signal.reason) : this.outbox.send(build, isEdit)),
      settle: () => delay(clock, SETTLE_MS, signal),
      onProgress: () => {
        plan.isSending = true;
        save();
      },
    });
    while (!signal.aborted) {
      this.#woken = new AbortController();
      try {
        // Wait for the hub's first response, which sets `branch`. It reveals whether this site was restored from a backup, in which case
        // the saved sync progress (`plan`) is outdated.
        if (this.#context.branch === undefined) {
          if (plan.id === this.#context.id) plan.name = this.#context.name;
          save();
          await aborted(this.#woken.signal);
          continue;
        }
        await this.#adopt(reconciler);
        if (await this.#absorb(reconciler)) [roundMs, plan.isSending] = [0, true];
        save();
        if (plan.isInDoubt) plan.isSending = true;
        if (clock.monotonicMs() >= roundMs || (plan.isInDoubt && !reconciler.hasEdits)) {
          await reconciler.probe();
          const doubtedMs = plan.isInDoubt ? clock.wallMs() + 1 : 0;
          if (plan.isInDoubt) {
            await delay(clock, Math.min(SETTLE_MS, intervalMs), signal);
            plan.early = union(
              this.#doc.entries<Span[]>(EARLY).flatMap(([, spans]) => spans),
              [],
            );
            reconciler.recheck([[plan.comparedMs, Math.floor(doubtedMs)]]);
          }
          plan.tags = [...new Set([...plan.tags, ...this.#site.devices.ofAllSites().map(({ site }) => site)])].slice(
            0,
            200,
          );
          // The comparison ends at `settledMs`, since newer readings may still be on their way to the hub. Readings from before the site
          // enrolled (`connectedMs`) are not, so they need no such margin.
          const settledMs = Math.max(
            this.#context.connectedMs,
            doubtedMs,
            clock.wallMs() - INTERVALS.inFlight * intervalMs - 1_000,
          );
          await reconciler.beginRound(Math.floor(Math.min(settledMs, clock.wallMs())), roundMs === 0);
          [roundMs, plan.isInDoubt] = [clock.monotonicMs() + INTERVALS.round * intervalMs, false];
        }
        const hasWorked = await reconciler.step();
        [failures, plan.fault] = [0, undefined];
        if (plan.due.length === 0 && !plan.early?.length) plan.isSending = false;
        if (hasWorked) continue;
        if (plan.again.length > 0)
          roundMs = Math.min(roundMs, clock.monotonicMs() + INTERVALS.soon * intervalMs + 1_000);
      } catch (error) {
        if (++failures >= 3) plan.fault = messageOf(error).slice(0, 300);
      }
      try {
        save(true);
      } catch (error) {
        deps.log.warn({ reason: messageOf(error) }, 'cannot save the progress of the comparison with the hub');
      }
      await delay(clock, failures > 0 ? intervalMs : Math.max(0, roundMs - clock.monotonicMs()), this.#woken.signal);
    }
  }

  #isOutdated({ id, branch = 0, isInDoubt = false }: Saved): boolean {
    return isInDoubt || id !== this.#context.id || branch < (this.#context.branch ?? 0);
  }

  /**
   * Updates the saved progress of the history sync (`plan`) after the site has registered with a hub again, or was restored from a backup.
   */
  async #adopt(reconciler: Reconciler): Promise<void> {
    const [plan, { id, name, branch }]: [Saved, SourceContext] = [reconciler.plan, this.#context];
    if (plan.id !== id) {
      // If the site keeps its name, it keeps its plan, so that a new or restored hub gets all that the old hub had. If the saved plan has
      // no name, `probe` checks instead whether the hub still has `plan.token`, the id of a request that it acknowledged.
      const isSameName = plan.name ? plan.name === name : plan.token !== undefined && (await reconciler.probe());
      for (const [leaf] of isSameName ? [] : this.#doc.entries(EARLY)) this.#doc.write(leaf, undefined);
      if (!isSameName) Object.assign(plan, this.#newPlan);
      else if (plan.token === undefined) reconciler.startOver();
      else plan.isInDoubt = true;
    }
    if (branch && branch > (plan.branch ?? 0)) {
      reconciler.startOver();
      plan.branch = branch;
    }
    Object.assign(plan, { id, name });
  }

  /** Merges the nodes' new requests into the plan. Returns whether any of them requires checking all days for changes. */
  async #absorb(reconciler: Reconciler): Promise<boolean> {
    const plan: Saved = reconciler.plan;
    const { edits } = this.#site.fleet;
    const unseen = this.#unseen(plan);
    await reconciler.noteMissed(unseen.flatMap(([, { missed = [] }]) => missed));
    for (const [leaf, { version, spans = [], fromMs, accepted = [] }] of unseen) {
      reconciler.recheck(spans);
      plan.fromMs = Math.min(plan.fromMs, fromMs ?? plan.fromMs);
      if (fromMs !== undefined) plan.due = union(plan.due, [[fromMs, ALL_TIME.toMs]]);
      plan.accepted = union(plan.accepted, accepted);
      plan.seen = { ...plan.seen, [leaf]: version };
    }
    // Compares an edit's time range again if the edit had to wait for an offline node. On its return, that node may have sent unedited
    // readings to the hub before it learned of the edit.
    const waited = edits.edits.filter(({ id }) => plan.unfinished.includes(id) && edits.statusOf(id).state === 'done');
    reconciler.recheck(waited.map(spanOf));
    plan.unfinished = plan.unfinished.filter((id) => edits.statusOf(id).state !== 'done').slice(-100);
    if (unseen.some(([, { isChanged }]) => isChanged)) plan.isInDoubt = true;
    return unseen.some(asksForRound);
  }

  async #onRetimed([fromMs, toMs]: Span, shiftsMs: number[]): Promise<void> {
    for (const shiftMs of shiftsMs) {
      this.#note(({ retimings }) => {
        const known = retimings.filter((each) => each[2] === shiftMs).map(([from, to]): Span => [from, to]);
        const joined: Retiming = [...(union(known, [[fromMs, toMs]], 1)[0] as Span), shiftMs];
        return { retimings: [...retimings.filter((each) => each[2] !== shiftMs), joined].slice(-RETIMINGS_KEPT) };
      });
      for (const span of [[fromMs, toMs] as Span, wrongSpanOf([fromMs, toMs, shiftMs])]) this.recheck(span);
      // If the clock was ahead when the site connected, the corrected readings fall before the plan's start, so the start is moved back.
      if (shiftMs > 0 && fromMs < this.#plan.fromMs)
        await this.backfill(Math.max(fromMs, this.#context.connectedMs - shiftMs));
    }
    await this.#site.state.shared.flushed(FLUSH_TIMEOUT_MS);
  }

  #note(change: (notes: Notes) => Partial<Notes>): void {
    const leaf = NOTES + this.#site.config.id;
    const known = this.#doc.read<Notes>(leaf) ?? { version: 0, retimings: [] };
    const { version, retimings } = known;
    const notes = this.#plan.seen?.[leaf] === version ? { version, retimings } : known;
    this.#doc.write(leaf, { ...notes, ...change(notes), version: version + 1 });
  }

  #unseen({ seen }: Saved): [string, Notes][] {
    return this.#notes.filter(([leaf, { version }]) => seen?.[leaf] !== version);
  }

  get #notes(): [leaf: string, notes: Notes][] {
    return this.#doc.entries(NOTES);
  }

  get #plan(): Saved {
    return this.#doc.read<Saved>(PLAN) ?? this.#newPlan;
  }

  get #newPlan(): Plan {
    return newPlan(this.#context.id, this.#context.connectedMs, this.#site.config.site, this.#site.fleet.edits);
  }
}
