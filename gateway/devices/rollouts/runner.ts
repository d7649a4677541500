import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { encodeWanted, trackOf } from '../../../core/device/updates/index.ts';
import type { FencingToken, Json } from '../../../core/protocol/index.ts';
import { claimFence, isHolder } from '../../cluster/coordination/index.ts';
import type { DeviceChange } from '../desired-config/index.ts';
import type { Sites } from '../multi-site/index.ts';
import {
  haltCompleted,
  isOver,
  type Outcome,
  type Plan,
  type Progress,
  watched,
  waveNotified,
  waveOf,
} from './core/index.ts';
import { type Group, progressUnchanged, type Rollout, readRollouts, saveProgress } from './records.ts';

export interface RolloutRunnerOptions {
  group: Group & { readonly localRevision?: number };
  /** The listener gets a fencing token when this gateway becomes leader, and undefined when it steps down. */
  onLeadership: (listener: (fencingToken: number | undefined) => void) => () => void;
  /** Names the leadership that the fencing tokens belong to. Tokens are compared only within one scope. */
  scope: string;
  sites: Pick<Sites, 'rollOut'>;
  /** The download URLs of a site's gateways. */
  addresses: (site: string) => Promise<string[]>;
  outcomeOf: (device: string, plan: Plan, progress: Progress) => Outcome;
  isOffline: (device: string) => boolean;
  /** Called on the leader with all rollouts at each poll, and with an empty list when it steps down. */
  onRead?: (all: readonly Rollout[]) => Promise<void>;
  /** Called on the leader after each poll. It resolves with true to be called again even if the KV store does not change. */
  reconcile?: (all: readonly Rollout[]) => Promise<boolean>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  log: Logger;
  /** Polling interval. Default 1,000. */
  pollMs?: number;
}

const POLL_MS = 1_000;
const STOP_TIMEOUT_MS = 1_000;
/** Devices per atomic change, limited by the KV store's transaction size. */
const DEVICES_PER_CHANGE = 50;

/**
 * Advances the site's rollouts while this gateway leads. Each step is a compare-and-swap on the stored progress, so a new leader
 * can continue, and no step can overwrite a concurrent halt of the rollout.
 */
export class RolloutRunner {
  readonly #options: RolloutRunnerOptions;
  #stopListening: (() => void) | undefined;
  #leading = new AbortController();
  readonly #terms = serial();

  constructor(options: RolloutRunnerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#stopListening ??= this.#options.onLeadership((token) => this.#lead(token));
  }

  /** Idempotent. A change in flight ends when consensus stops, at the latest. */
  async stop(): Promise<void> {
    this.#stopListening?.();
    this.#leading.abort();
    await Promise.race([this.#terms.idle(), delay(this.#options.clock, STOP_TIMEOUT_MS)]);
  }

  #lead(token: number | undefined): void {
    this.#leading.abort();
    if (token === undefined) return;
    const leading = new AbortController();
    this.#leading = leading;
    const fence = { scope: this.#options.scope, token };
    void this.#terms(() => this.#serve(fence, leading.signal));
  }

  /** Runs until the leadership ends. Never rejects. */
  async #serve(fence: FencingToken, signal: AbortSignal): Promise<void> {
    const { group, clock, log, onRead, reconcile, pollMs = POLL_MS } = this.#options;
    let known: Rollout[] = [];
    let isIdle = false;
    let idleRevision = -1;
    for (; !signal.aborted; await delay(clock, pollMs, signal, 'coarse')) {
      const revision = group.localRevision;
      if (revision === idleRevision) continue;
      try {
        // While idle, reads the local replica, which needs no network round trip and is enough to notice a new rollout.
        known = await readRollouts(group, { signal, known, ...(isIdle && { consistency: 'serializable' }) });
        await onRead?.(known);
        const underWay = known.filter(({ progress }) => !isOver(progress));
        isIdle = underWay.length === 0;
        if (!isIdle) await claimFence(group, fence, { signal });
        for (const rollout of underWay) await this.#advance(rollout, fence, signal);
        if (!(await reconcile?.(known)) && known.length === 0) idleRevision = revision ?? -1;
      } catch (error) {
        if (!signal.aborted) log.warn({ code: codeOf(error), reason: messageOf(error) }, 'rollout blocked');
      }
    }
    await onRead?.([]);
  }

  async #advance(rollout: Rollout, fence: FencingToken, signal: AbortSignal): Promise<void> {
    const { clock, group, log } = this.#options;
    const next = await this.#next(rollout, clock.wallMs());
    if (next === rollout.progress) return;
    if (!(await saveProgress(group, rollout, next, { guard: [isHolder(fence)], signal }))) return;
    const { phase, wave, reason } = next;
    log.info({ rollout: rollout.plan.id, phase, wave: wave + 1, reason }, 'rollout progressed');
  }

  async #next(rollout: Rollout, nowMs: number): Promise<Progress> {
    const { outcomeOf, isOffline } = this.#options;
    const { plan, progress } = rollout;
    const outcomeAt = (place: number): Outcome => outcomeOf(plan.devices[place] as string, plan, progress);
    const { from, to } = waveOf(plan, progress.wave);
    switch (progress.phase) {
      case 'telling': {
        // A retry also notifies the devices of earlier waves that have not updated.
        const first = progress.attempt > 1 ? 0 : from;
        const places = placesFrom(first, to).filter((place) => outcomeAt(place).is !== 'updated');
        await this.#notify(rollout, places, await this.#wanted(rollout));
        return waveNotified(
          progress,
          places.filter((place) => isOffline(plan.devices[place] as string)),
          nowMs,
        );
      }
      case 'watching':
        // A new Pi is often tried at a desk, and unplugged before its trial has ended.
        return watched(
          plan,
          progress,
          (place) => {
            const outcome = outcomeAt(place);
            const isGone = plan.isProven && outcome.is === 'waiting' && isOffline(plan.devices[place] as string);
            return isGone ? { is: 'skipped' } : outcome;
          },
          nowMs,
        );
      case 'halting': {
        const places = placesFrom(0, to).filter((place) => outcomeAt(place).is === 'waiting');
        await this.#hold(rollout, places);
        return haltCompleted(progress);
      }
      case 'halted':
      case 'done':
        return progress;
    }
  }

  async #wanted({ plan, progress }: Rollout): Promise<(site: string) => Json> {
    const { name, version, devices } = plan;
    const bySite = new Map<string, Json>();
    for (const site of new Set(devices.map((device) => siteOf(device)))) {
      const from = await this.#options.addresses(site);
      if (from.length === 0)
        throw new LatticeError('ROLLOUT_UNKNOWN', `No gateway of ${site} advertises a download URL.`);
      bySite.set(site, encodeWanted({ name, version, attempt: progress.attempt, from }));
    }
    return (site) => bySite.get(site) as Json;
  }

  /** Cancels the update on these devices site by site, so that an unreachable site blocks no other. Rejects if any site failed. */
  async #hold(rollout: Rollout, places: readonly number[]): Promise<void> {
    const bySite = Map.groupBy(places, (place) => siteOf(rollout.plan.devices[place] as string));
    const faults: unknown[] = [];
    // Handles one site at a time, since each change locks the rollout's progress record.
    for (const ofSite of bySite.values()) {
      await this.#notify(rollout, ofSite, () => encodeWanted('keep')).catch((fault: unknown) => faults.push(fault));
    }
    if (faults.length > 0) throw faults[0];
  }

  async #notify(rollout: Rollout, places: readonly number[], wanted: (site: string) => Json): Promise<void> {
    const { plan } = rollout;
    for (let at = 0; at < places.length; at += DEVICES_PER_CHANGE) {
      const changes = places.slice(at, at + DEVICES_PER_CHANGE).map((place) => {
        const key = plan.devices[place] as string;
        const site = siteOf(key);
        return { site, device: key.slice(site.length + 1), settings: { [trackOf(plan.name).wanted]: wanted(site) } };
      });
      await this.#notifyBatch(rollout, changes);
    }
  }

  /** Sends the changes. If the KV store rejects them as too large, splits them in halves and retries. */
  async #notifyBatch(rollout: Rollout, changes: readonly DeviceChange[]): Promise<void> {
    try {
      await this.#options.sites.rollOut(changes, rollout.plan.by, [progressUnchanged(rollout)]);
    } catch (error) {
      if (codeOf(error) !== 'COORDINATION_REJECTED' || changes.length === 1) throw error;
      const half = Math.ceil(changes.length / 2);
      await this.#notifyBatch(rollout, changes.slice(0, half));
      await this.#notifyBatch(rollout, changes.slice(half));
    }
  }
}

const siteOf = (device: string): string => device.slice(0, device.indexOf('/'));
const placesFrom = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
