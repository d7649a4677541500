import type { Logger } from 'pino';
import { encodeWanted, RELEASE_SETTING } from '../../../core/device/updates/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { FencingToken, Json } from '../../../core/protocol/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import { claimFence, isHolder } from '../../cluster/coordination/index.ts';
import type { DeviceChange } from '../desired-config/index.ts';
import type { Sites } from '../multi-site/index.ts';
import { allHeld, type Outcome, type Plan, type Progress, watched, waveOf, waveTold } from './core/index.ts';
import { type Group, type Rollout, readRollouts, saveProgress, stillSo } from './records.ts';

export interface RolloutRunnerOptions {
  group: Group;
  /** Tells when this gateway leads its site, with a token that grows from leader to leader, and when it does no more. */
  onLeadership: (listener: (fencingToken: number | undefined) => void) => () => void;
  /** What the tokens are of; as for the jobs. */
  scope: string;
  sites: Pick<Sites, 'rollOut'>;
  /** Where the devices of a site reach its gateways. */
  addresses: (site: string) => Promise<string[]>;
  outcomeOf: (device: string, plan: Plan, progress: Progress) => Outcome;
  isOffline: (device: string) => boolean;
  /** The time of the mesh. */
  clock: Clock;
  log: Logger;
  /** Between two looks at the devices, ms. Default 1,000. */
  lookMs?: number;
}

const LOOK_MS = 1_000;
const STOP_TIMEOUT_MS = 1_000;
/** Each such part of a wave is told at all sites or at none; the coordinator takes no larger change. */
const DEVICES_PER_CHANGE = 50;

/**
 * Brings the roll-outs of its site forward while this gateway leads it. How far they are stands in the coordinator, and every step is made on
 * the condition that it stands there as it was read: a new leader goes on, and who halts one halts it.
 */
export class RolloutRunner {
  readonly #options: RolloutRunnerOptions;
  #stopListening: (() => void) | undefined;
  #leading = new AbortController();
  #over: Promise<void> = Promise.resolve();

  constructor(options: RolloutRunnerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#stopListening ??= this.#options.onLeadership((token) => this.#lead(token));
  }

  /** What devices are being told meanwhile ends with the agreement, at the latest. Safe twice. */
  async stop(): Promise<void> {
    this.#stopListening?.();
    this.#leading.abort();
    await Promise.race([this.#over, delay(this.#options.clock, STOP_TIMEOUT_MS)]);
  }

  #lead(token: number | undefined): void {
    this.#leading.abort();
    if (token === undefined) return;
    const leading = new AbortController();
    this.#leading = leading;
    const fence = { scope: this.#options.scope, token };
    this.#over = this.#over.then(() => this.#serve(fence, leading.signal));
  }

  /** Until the leadership ends. Never rejects. */
  async #serve(fence: FencingToken, signal: AbortSignal): Promise<void> {
    const { group, clock, log, lookMs = LOOK_MS } = this.#options;
    while (!signal.aborted) {
      try {
        const underWay = await readRollouts(group, { signal, isUnderWay: true });
        if (underWay.length > 0) await claimFence(group, fence, { signal });
        for (const rollout of underWay) await this.#advance(rollout, fence, signal);
      } catch (error) {
        if (!signal.aborted) log.warn({ code: codeOf(error), reason: messageOf(error) }, 'rollout blocked');
      }
      await delay(clock, lookMs, signal, 'coarse');
    }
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
        // Tried again, it is told to whoever of the earlier waves does not have it either.
        const first = progress.attempt > 1 ? 0 : from;
        const places = placesFrom(first, to).filter((place) => outcomeAt(place).is !== 'updated');
        await this.#tell(rollout, places, await this.#wanted(rollout));
        return waveTold(
          progress,
          places.filter((place) => isOffline(plan.devices[place] as string)),
          nowMs,
        );
      }
      case 'watching':
        return watched(plan, progress, outcomeAt, nowMs);
      case 'halting': {
        const places = placesFrom(0, to).filter((place) => outcomeAt(place).is === 'waiting');
        await this.#hold(rollout, places);
        return allHeld(progress);
      }
      case 'halted':
      case 'done':
        return progress;
    }
  }

  /** What devices of a site are told. */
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

  /** Site by site: one that is away must not keep the devices of the others at what is to be halted. Rejects when one was. */
  async #hold(rollout: Rollout, places: readonly number[]): Promise<void> {
    const bySite = Map.groupBy(places, (place) => siteOf(rollout.plan.devices[place] as string));
    const faults: unknown[] = [];
    // One after the other: each holds the progress while it is decided.
    for (const ofSite of bySite.values()) {
      await this.#tell(rollout, ofSite, () => encodeWanted('keep')).catch((fault: unknown) => faults.push(fault));
    }
    if (faults.length > 0) throw faults[0];
  }

  async #tell(rollout: Rollout, places: readonly number[], wanted: (site: string) => Json): Promise<void> {
    const { plan } = rollout;
    for (let at = 0; at < places.length; at += DEVICES_PER_CHANGE) {
      const changes = places.slice(at, at + DEVICES_PER_CHANGE).map((place) => {
        const key = plan.devices[place] as string;
        const site = siteOf(key);
        return { site, device: key.slice(site.length + 1), settings: { [RELEASE_SETTING]: wanted(site) } };
      });
      await this.#tellTogether(rollout, changes);
    }
  }

  /** In halves, where all that is desired of these devices is too much for one change. */
  async #tellTogether(rollout: Rollout, changes: readonly DeviceChange[]): Promise<void> {
    try {
      await this.#options.sites.rollOut(changes, rollout.plan.by, [stillSo(rollout)]);
    } catch (error) {
      if (codeOf(error) !== 'COORDINATION_REJECTED' || changes.length === 1) throw error;
      const half = Math.ceil(changes.length / 2);
      await this.#tellTogether(rollout, changes.slice(0, half));
      await this.#tellTogether(rollout, changes.slice(half));
    }
  }
}

const siteOf = (device: string): string => device.slice(0, device.indexOf('/'));
const placesFrom = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
