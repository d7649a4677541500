import { codeOf } from '../../../../core/base/errors/index.ts';
import type { ClockStep } from '../../../../core/base/time/index.ts';
import type { Committer } from '../../notifications/index.ts';
import { CLOCK_STEP_MS, type EditSources, isAboutDevices } from '../core/index.ts';
import { Evaluator } from '../evaluation/evaluator.ts';
import type { Overflow } from '../evaluation/overflow.ts';
import { NoData } from '../no-data/no-data.ts';
import { isArchiveDue } from '../past/archive.ts';
import type { Parts } from './engine-inputs.ts';
import { INTERVAL_MS } from './loops.ts';
import { SiteViews } from './site-views.ts';

/**
 * How long the leader pauses evaluation for a gateway that may have sent alerts while cut off from the KV store. Once that gateway has
 * merged its alert state back, the leader does not send the same notifications again.
 */
const MERGE_WAIT_MS = 8_000;
const FULL_ROUND_MS = 1_000;
/** The interval between full rounds, per device. A full round reads every device's last-seen time, so a large site runs it less often. */
const ROUND_MS_PER_DEVICE = 0.1;
/** The interval of the check for missing data. It runs less often than a full round, since it reads more of each device. */
const SCAN = { intervalMs: 10_000, msPerDevice: 0.5 };

type RoundsOptions = Parts &
  Pick<EditSources, 'breachesOf'> & { committer: Committer; overflow: Overflow; isReporting: () => boolean };

/** The periodic work of the gateway that keeps the alert state: evaluate the rules, check for missing data, notify, archive. */
export class Rounds {
  readonly views: SiteViews;
  readonly evaluator: Evaluator;
  readonly #options: RoundsOptions;
  readonly #noData: NoData;
  #mergeWaitMs: number | undefined;
  #startedMs = 0;
  #fullRoundMs = Number.NEGATIVE_INFINITY;
  #scanMs = Number.NEGATIVE_INFINITY;

  constructor(options: RoundsOptions) {
    const { clock, overflow, role } = options;
    this.#options = options;
    this.views = new SiteViews(options);
    this.#noData = new NoData(options);
    this.evaluator = new Evaluator({
      ...options,
      sensorOf: (key) => this.#noData.sensorOf(key),
      hasArchive: options.archive !== undefined,
      nowMs: () => clock.wallMs(),
      onUntracked: overflow.note.bind(overflow),
      isMine: (rule, device) => role.isMine(rule, device),
    });
  }

  start(): void {
    const { clock, trust, archive, mirror, loops, fallback, role, notifications, isReporting } = this.#options;
    this.#startedMs = clock.monotonicMs();
    this.views.start();
    if (trust !== undefined) loops.onStop(trust.onStep((step) => this.#onStep(step)));
    const canLead = (): boolean => isReporting() && fallback.isInUse;
    loops.every(INTERVAL_MS.round, canLead, () => this.#run(role.tenure));
    if (archive === undefined) return;
    const canArchive = (): boolean => role.isLeader && !role.isAlone && isArchiveDue(mirror);
    loops.every(INTERVAL_MS.archive, canArchive, async () =>
      notifications.notify([], [await archive.save(mirror, Math.floor(clock.wallMs()), loops.signal)]),
    );
  }

  /** Runs one round. Evaluates nothing without `signal`, which is given only while this gateway leads or is cut off from the KV store. */
  async #run(signal: AbortSignal | undefined): Promise<void> {
    const { clock, mirror, reports, notifications, stall, committer } = this.#options;
    const [{ views }, { dispatcher }, noData] = [this, notifications, this.#noData];
    const isSettled = reports.isSettled();
    views.noteRole();
    if (signal === undefined || mirror.revision === 0 || this.#awaitsMerge()) return;
    const isFull =
      clock.monotonicMs() - this.#fullRoundMs >= Math.max(FULL_ROUND_MS, views.deviceCount * ROUND_MS_PER_DEVICE);
    if (isFull) this.#fullRoundMs = clock.monotonicMs();
    const isScan = isFull && isSettled && views.isWarm && !views.isCatchingUp && clock.monotonicMs() >= this.#scanMs;
    const view = isFull ? await views.read(isScan) : undefined;
    const scan = isScan && view?.isWarm && this.#hasDeviceRules() ? await noData.scan(view, clock.wallMs()) : undefined;
    if (view !== undefined) view.noData = scan?.levels;
    const { sequence } = mirror.head;
    await this.evaluator
      .round(view, isSettled && reports.isSettled(), signal)
      .finally(() => {
        if (isFull) dispatcher.gatheredSequence = sequence;
      })
      .catch((error: unknown) => {
        // Still sends notifications if the KV store only rejected the write. After any other error this gateway may no longer lead.
        if (codeOf(error) === 'COORDINATION_REJECTED') dispatcher.poll(signal);
        throw error;
      });
    dispatcher.poll(signal);
    if (isFull) stall.noteRound();
    if (scan === undefined) return;
    this.#scanMs = clock.monotonicMs() + Math.max(SCAN.intervalMs, views.deviceCount * SCAN.msPerDevice);
    await committer.commit(scan.writes, signal);
  }

  #onStep(step: ClockStep): void {
    if (step.cause === 'suspend' || Math.abs(step.byMs) < CLOCK_STEP_MS) return;
    this.evaluator.clockStep = step;
    this.views.onClockStep();
    this.#noData.onClockStep(this.#options.clock.wallMs());
  }

  #hasDeviceRules(): boolean {
    return [...this.#options.mirror.rules.values()].some(({ condition }) => isAboutDevices(condition));
  }

  #awaitsMerge(): boolean {
    const { clock, role } = this.#options;
    const nowMs = clock.monotonicMs();
    const peers = role.peers();
    const isStarting = nowMs - this.#startedMs < MERGE_WAIT_MS && peers.length < role.gateways.length - 1;
    const isExpected = !role.isAlone && (isStarting || peers.some((peer) => peer.role === 'alone'));
    this.#mergeWaitMs = isExpected ? (this.#mergeWaitMs ?? nowMs) : undefined;
    return this.#mergeWaitMs !== undefined && nowMs - this.#mergeWaitMs < MERGE_WAIT_MS;
  }
}
