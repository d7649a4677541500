import { LatticeError, otherSiteAdvice } from '../../../core/base/errors/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import { matchesPattern } from '../../../core/history/index.ts';
import { isApp, plainName, type RolloutView } from '../../../core/operations/updates.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { Operation, ReadOptions } from '../../cluster/coordination/index.ts';
import type { SiteChange } from '../../cluster/transactions/index.ts';
import { type Artifacts, gatewayAddresses, planPublish } from '../artifacts/index.ts';
import type { Sites } from '../multi-site/index.ts';
import {
  type DeviceStatus,
  deviceStatuses,
  halted,
  isOver,
  type Outcome,
  type Plan,
  type Progress,
  planWaves,
  resumed,
  shuffled,
  waveOf,
} from './core/index.ts';
import {
  competes,
  createRollout,
  isOvertaken,
  type Rollout,
  readRollouts,
  saveProgress,
  saveRestart,
  successorOf,
} from './records.ts';
import { RolloutRunner, type RolloutRunnerOptions } from './runner.ts';

export interface RolloutsOptions extends Omit<RolloutRunnerOptions, 'sites' | 'addresses'> {
  sites: Pick<Sites, 'rollOut' | 'groups' | 'transactor'>;
  artifacts: Pick<Artifacts, 'get'>;
  /** The devices of all sites, as `site/device` under their present names. */
  devices: () => Iterable<string>;
  site: string;
  /** The present names of this site's devices that a selector matches. */
  matching: (where: string[]) => Promise<string[]>;
  /** Convert between a device's present name and its own name: the one that it publishes under, and that plans and shadows use. */
  ownName: (device: string) => string;
  nameOf: (ownName: string) => string;
  canUpdate: (ownName: string, artifact: string) => boolean;
  /** Limits the devices that a pattern selects for a program. */
  mayRunApps?: (ownName: string) => boolean;
  /** Why a device that was absent at a rollout's start still lacks its release. Undefined if it no longer needs it. */
  whyAwaited?: (ownName: string, plan: Plan) => string | undefined;
  /** The ids of the standing deployments. */
  deployments?: (read?: ReadOptions) => Promise<string[]>;
}

export interface RolloutRequest {
  name: string;
  /** Default: the newest. */
  version?: number;
  /** `site/device` names, or patterns with `*`. `site/*` selects only the devices that accept the artifact. */
  devices?: string[];
  /** Limits `devices`, which then must be of this site, and default to all of it. */
  where?: string[];
  /** Canary devices, updated first and in this order, even if they are not selected. */
  first: string[];
  /** How many devices are updated by the end of each wave, as a share or a count. A final wave with all devices is added. */
  waves: { share?: number; count?: number }[];
  failingMax: number;
  patienceMs: number;
}

/** What makes a rollout part of a standing deployment. `writes` commit with its start. */
type Standing = Pick<Plan, 'deployment' | 'isProven' | 'absent'> & { writes?: Operation[] };

export const DEVICES_MAX = 5_000;
const LISTED_MAX = 20;
/** The retry interval while a multi-site change locks the rollout's progress record, which can last some seconds. */
const HELD_RETRY_MS = 100;

const isWholeSite = (pattern: string): boolean => pattern.endsWith('/*');

/** OTA rollouts. Any gateway can list and change them; the leader runs them. */
export class Rollouts {
  readonly #options: RolloutsOptions;
  readonly #runner: RolloutRunner;
  #halted: Rollout[] = [];

  constructor(options: RolloutsOptions) {
    this.#options = options;
    const addresses = async (site: string): Promise<string[]> => {
      const group = options.sites.groups.get(site);
      return group === undefined ? [] : [...(await gatewayAddresses(group, site)).values()];
    };
    this.#runner = new RolloutRunner({ ...options, addresses, onRead: (all) => this.#noteHalted(all) });
  }

  /** On the leader, the halted rollouts that no later one competes with, and whose release still exists. */
  findings(): Finding[] {
    return this.#halted.map((rollout) => {
      const { id, waves, reason } = this.#view(rollout);
      const sum = (key: keyof (typeof waves)[0]): number => waves.reduce((total, wave) => total + wave[key], 0);
      const counts = { updated: sum('updated'), devices: sum('devices'), failed: sum('failed') };
      return findingOf('ROLLOUT_HALTED', { rollout: id }, { ...counts, cause: reason ?? '' });
    });
  }

  async #noteHalted(all: readonly Rollout[]): Promise<void> {
    const isAnyHalted = all.some(({ progress }) => progress.phase === 'halted');
    const standing = isAnyHalted ? await this.#options.deployments?.({ consistency: 'serializable' }) : [];
    const stopped = all.filter((rollout, at) => {
      const { plan, progress } = rollout;
      if (progress.phase !== 'halted') return false;
      // A halted deployment also withholds its program from new devices, so a fix for only some devices does not end the problem.
      if (plan.deployment !== undefined) return standing?.includes(plan.deployment) && !isOvertaken(rollout, all);
      return !all.slice(at + 1).some((later) => competes(later.plan, plan));
    });
    const kept = await Promise.all(stopped.map(({ plan }) => this.#options.artifacts.get(plan.name, plan.version)));
    this.#halted = stopped.filter((_, at) => kept[at] !== undefined);
  }

  start(): void {
    this.#runner.start();
  }

  stop(): Promise<void> {
    return this.#runner.stop();
  }

  /** Oldest first. */
  async list(): Promise<RolloutView[]> {
    const [all, standing] = [await readRollouts(this.#options.group), await this.#options.deployments?.()];
    return all.map((rollout) => this.#view(rollout, all, standing));
  }

  /**
   * Publishes the release to the affected sites in one transaction, and starts the rollout. Rejects with ARTIFACT_UNKNOWN,
   * ROLLOUT_BUSY, COORDINATION_REJECTED if no or too many devices match, or a transaction error.
   */
  async begin(request: RolloutRequest, by: string, { writes, ...standing }: Standing = {}): Promise<RolloutView> {
    const { group, artifacts, clock, ownName, site } = this.#options;
    const { where, devices: patterns = where && [`${site}/*`] } = request;
    if (patterns === undefined) throw new LatticeError('REQUEST_INVALID', 'Give devices, where, or both.');
    const artifact = await artifacts.get(request.name, request.version);
    if (artifact === undefined)
      throw new LatticeError('ARTIFACT_UNKNOWN', `There is no such release of ${request.name}.`);
    const { name, version } = artifact.manifest;
    const first = [...new Set(request.first.map(ownName))];
    const chosen = where ? await this.#chosenWhere(patterns, where, name) : this.#chosen(patterns, name);
    const absent = new Set(standing.absent);
    if (where && chosen.size + absent.size === 0) {
      const why = `No device matches ${[...patterns, ...where].join(' ')} and accepts ${plainName(name)}.`;
      throw new LatticeError('COORDINATION_REJECTED', why);
    }
    const devices = shuffled([...chosen.difference(absent)], {
      first,
      isOffline: this.#options.isOffline,
      seed: `${name}@${version}`,
    });
    if (devices.length + absent.size === 0 || devices.length > DEVICES_MAX) {
      const why = `${devices.length} devices match and accept ${plainName(name)}; a rollout requires 1 to ${DEVICES_MAX}.`;
      throw new LatticeError('COORDINATION_REJECTED', why);
    }
    await this.#publishElsewhere(artifact.release, devices);
    const waves = [...(first.length === 0 ? [] : [{ count: first.length }]), ...request.waves];
    const plan = await createRollout(
      group,
      {
        ...standing,
        ...(standing.absent && { absent: standing.absent.slice(0, DEVICES_MAX) }),
        name,
        version,
        devices,
        by,
        startedAtMs: Math.round(clock.wallMs()),
        waves: devices.length === 0 ? [0] : planWaves(devices.length, waves),
        failingMax: request.failingMax,
        patienceMs: request.patienceMs,
        isForAll: patterns.every(isWholeSite),
      },
      writes,
    );
    return this.#viewOf(plan.id);
  }

  /** Stops further waves, and cancels the update on devices that have not started. Rejects with ROLLOUT_UNKNOWN. */
  halt(id: string, by: string): Promise<RolloutView> {
    return this.#change(
      id,
      ({ phase }) => phase !== 'done',
      (progress) => halted(progress, `Halted by ${by}.`),
    );
  }

  /**
   * Continues the halted wave, retrying failed devices. Rejects with ROLLOUT_UNKNOWN unless halted, and ROLLOUT_BUSY during
   * another rollout of the same artifact.
   */
  resume(id: string): Promise<RolloutView> {
    return this.#change(id, ({ phase }) => phase === 'halted', resumed, saveRestart);
  }

  async isNeeded(name: string, version: number): Promise<boolean> {
    const all = await readRollouts(this.#options.group);
    return all.some(({ plan, progress }) => plan.name === name && plan.version === version && !isOver(progress));
  }

  #chosen(patterns: readonly string[], artifact: string): Set<string> {
    const { ownName, canUpdate, mayRunApps } = this.#options;
    const chosen = new Set(patterns.filter((pattern) => !pattern.includes('*')).map(ownName));
    const wildcards = patterns.filter((pattern) => pattern.includes('*'));
    if (wildcards.length === 0) return chosen;
    for (const device of this.#options.devices()) {
      const matching = wildcards.filter((pattern) => matchesPattern(pattern, device));
      const own = ownName(device);
      if (matching.length === 0 || (isApp(artifact) && mayRunApps?.(own) === false)) continue;
      if (matching.some((pattern) => !isWholeSite(pattern) || canUpdate(own, artifact))) chosen.add(own);
    }
    return chosen;
  }

  async #chosenWhere(patterns: readonly string[], where: string[], artifact: string): Promise<Set<string>> {
    const { site, matching, ownName } = this.#options;
    const other = patterns.find((pattern) => !pattern.startsWith(`${site}/`));
    if (other !== undefined)
      throw new LatticeError('COORDINATION_REJECTED', `A selector knows only the devices of ${site}, not ${other}.`);
    const [named, names] = [this.#chosen(patterns, artifact), await matching(where)];
    return new Set(names.map((name) => ownName(`${site}/${name}`))).intersection(named);
  }

  /** Publishes the release's record to the devices' sites. Their gateways fetch the artifact's chunks themselves. */
  async #publishElsewhere(release: Parameters<typeof planPublish>[2], devices: readonly string[]): Promise<void> {
    const { sites, clock, site: own } = this.#options;
    const change = new Map<string, SiteChange>();
    for (const site of new Set(devices.map((device) => device.split('/')[0] as string))) {
      const group = sites.groups.get(site);
      if (group === undefined)
        throw new LatticeError('COORDINATION_REJECTED', `Unknown site ${site}. ${otherSiteAdvice(site)}`);
      const one = await planPublish(group, site, release, clock.wallMs(), site === own ? undefined : own);
      if (one.operations.length > 0) change.set(site, one);
    }
    if (change.size > 0) await sites.transactor.commit(change);
  }

  async #change(
    id: string,
    isPossible: (progress: Progress) => boolean,
    change: (progress: Progress) => Progress,
    save: typeof saveRestart = saveProgress,
  ): Promise<RolloutView> {
    for (;;) {
      const rollout = (await readRollouts(this.#options.group)).find(({ plan }) => plan.id === id);
      if (rollout === undefined) throw new LatticeError('ROLLOUT_UNKNOWN', `There is no rollout ${id}.`);
      if (!isPossible(rollout.progress)) {
        throw new LatticeError(
          'ROLLOUT_UNKNOWN',
          `${id} is ${rollout.progress.phase}; the operation is not allowed in that phase.`,
        );
      }
      if (await save(this.#options.group, rollout, change(rollout.progress))) return this.#viewOf(id);
      await delay(this.#options.clock, HELD_RETRY_MS);
    }
  }

  async #viewOf(id: string): Promise<RolloutView> {
    const rollout = (await readRollouts(this.#options.group)).find(({ plan }) => plan.id === id);
    if (rollout !== undefined) return this.#view(rollout, [], await this.#options.deployments?.());
    throw new LatticeError('ROLLOUT_UNKNOWN', `There is no rollout ${id}.`);
  }

  #view(rollout: Rollout, all: readonly Rollout[] = [], standing: string[] = []): RolloutView {
    const [{ plan, progress }, { outcomeOf, isOffline, whyAwaited, nameOf, clock }] = [rollout, this.#options];
    const absent = ((standing.includes(plan.deployment ?? '') && plan.absent) || []).flatMap((device) => {
      const state = whyAwaited?.(device, plan);
      return state === undefined ? [] : { device: nameOf(device), state };
    });
    const successor = progress.phase === 'halted' ? successorOf(rollout, all) : undefined;
    const outcomeAt = (place: number): Outcome => outcomeOf(plan.devices[place] as string, plan, progress);
    const told = deviceStatuses(plan, progress, outcomeAt, clock.wallMs());
    const { id, name, version, failingMax, by, startedAtMs } = plan;
    const failures = told.flatMap((status, place) =>
      status.is === 'failed' ? [{ device: nameOf(plan.devices[place] as string), reason: status.reason }] : [],
    );
    const pending = told
      .flatMap(({ is }, place) => (progress.phase === 'watching' && (is === 'waiting' || is === 'away') ? [place] : []))
      .slice(0, LISTED_MAX)
      .map((place) => {
        const [device, outcome] = [plan.devices[place] as string, outcomeAt(place)];
        const state = ('state' in outcome && outcome.state) || 'notified';
        return { device: nameOf(device), state: isOffline(device) ? 'offline' : state };
      });
    // The reason for a halt names the first failed device, which may have been renamed since.
    const firstFailed = plan.devices[progress.silent[0] ?? -1];
    return {
      id,
      name,
      ...(isApp(name) && { program: plainName(name) }),
      version,
      failingMax,
      by,
      startedAtMs,
      phase: progress.phase === 'done' && absent.length > 0 ? 'waiting' : progress.phase,
      wave: progress.wave + 1,
      ...(progress.reason === undefined
        ? {}
        : { reason: firstFailed ? progress.reason.replace(firstFailed, nameOf) : progress.reason }),
      waves: plan.waves.map((_, wave) => {
        const { from, to } = waveOf(plan, wave);
        return countsOf(to - from, told.slice(from, to));
      }),
      failures: failures.slice(0, LISTED_MAX),
      pending: [...pending, ...absent.slice(0, LISTED_MAX)],
      ...(absent.length > 0 && { absent: absent.length }),
      ...(successor && { replacedBy: successor.id }),
    };
  }
}

function countsOf(devices: number, told: readonly DeviceStatus[]): RolloutView['waves'][number] {
  const counts = { devices, updated: 0, failed: 0, away: 0, waiting: 0 };
  for (const { is } of told) {
    if (is === 'skipped') counts.devices--;
    else counts[is]++;
  }
  return counts;
}
