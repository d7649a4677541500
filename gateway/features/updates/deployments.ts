/*
 * A deployment is a standing order: this program, for the devices that match now or later. `lattice deploy` and a profile's program both
 * make one. Only rollouts reach devices. The leader starts a further one whenever a connected Pi lacks its deployment's program, so that
 * latecomers get a canary and a halt too.
 */
import { allSiteKeys } from '../../../core/auth/index.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { type Manifest, signRelease, siteArtifactKey } from '../../../core/device/artifacts/index.ts';
import { APP_PREFIX, APP_TRACK, parseWanted, updateReportSchema } from '../../../core/device/updates/index.ts';
import type { Profile } from '../../../core/operations/profiles.ts';
import {
  DEPLOYMENTS,
  type DeploymentView,
  plainName,
  ROLLOUT_DEFAULTS,
  type RolloutView,
} from '../../../core/operations/updates.ts';
import { selects } from '../../../core/protocol/devices/selector.ts';
import { matchesPattern } from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { ReadOptions } from '../../cluster/coordination/index.ts';
import type { Collection } from '../../collections/index.ts';
import type { Artifact, Artifacts } from '../../devices/artifacts/index.ts';
import {
  DEVICES_MAX,
  type Evidence,
  isOver,
  isOvertaken,
  mayRunApps,
  type Rollout,
  type RolloutRequest,
  type Rollouts,
} from '../../devices/rollouts/index.ts';
import { byPrecedence, isEntitled, selectorOf } from '../../metrics/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { DEPLOYMENT_RECORDS, type Deployment, deploymentsOf, supersedes } from './collection.ts';

interface Options extends Pick<Needs<'devices'>, 'config' | 'clock' | 'devices'> {
  records: Collection<Deployment>;
  artifacts: Artifacts;
  rollouts: Pick<Rollouts, 'begin'>;
  profiles: Collection<Profile>;
  evidenceOf(key: string): Evidence;
  /** The highest version of a program that a device reports. */
  reportedVersion(): number;
}

type ProfileProgram = Pick<Deployment, 'name' | 'digest'> & { profile: Profile };
/** A device that may run programs. `key` is its site and own name. */
type Pi = Evidence & { device: string; key: string; deployments: Deployment[] };

/** The time between two looks at the fleet. It grows with the fleet, which keeps their share of the CPU small. */
const LOOK_MS = { min: 2_000, perDevice: 1 };

const reportOf = ({ state }: Evidence) => updateReportSchema.safeParse(state[APP_TRACK.report]).data;
const wantedVersion = ({ desired }: Evidence): number => {
  const wanted = parseWanted(desired?.settings[APP_TRACK.wanted] ?? null);
  return typeof wanted === 'object' ? wanted.version : 0;
};
/** The version that a device runs, or is about to; 0 for none. After a failed update, the device reports it under `app`. */
function heldVersion(pi: Evidence): number {
  const report = reportOf(pi);
  if (report?.state !== 'returned' && report?.state !== 'refused') return report?.version ?? 0;
  return Number(/@(\d+)/.exec(String(pi.state[APP_TRACK.wanted]))?.[1] ?? 0);
}
const isOnline = ({ availability, meta }: Evidence): boolean => availability === 'online' && mayRunApps(meta);
const digestOf = ({ label, root }: Manifest): string => (label?.startsWith('sha256:') ? label : root);
/** The releases with this content, the newest first. */
const releasesOf = (all: Artifact[], { name, digest }: Pick<Deployment, 'name' | 'digest'>): Artifact[] =>
  all.filter(({ manifest }) => manifest.name === name && digestOf(manifest) === digest).reverse();
const hasRelease = (all: Artifact[], one: Pick<Deployment, 'name' | 'digest'>): boolean =>
  releasesOf(all, one).length > 0;
const isAmong = (releases: Artifact[], version: number | undefined): boolean =>
  releases.some(({ manifest }) => manifest.version === version);

export class Deployments {
  /** On the leader, as of its last look. */
  findings: Finding[] = [];
  readonly #options: Options;
  #nextLookMs = 0;
  #fleetSize = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  async ids(read?: ReadOptions): Promise<string[]> {
    return (await this.#all(read)).map(({ id }) => id);
  }

  whyAwaited(key: string, version: number): string | undefined {
    const [pi, { devices }] = [this.#options.evidenceOf(key), this.#options];
    if (pi.meta === undefined && pi.lastSeenMs === undefined)
      return devices.hasLogin(devices.nameOf(key.slice(key.indexOf('/') + 1))) ? 'not connected' : undefined;
    if (!mayRunApps(pi.meta) || Math.max(wantedVersion(pi), heldVersion(pi)) >= version) return undefined;
    if (!isOnline(pi)) return 'not connected';
    return pi.meta?.runsApps ? 'waiting for a later rollout' : 'its shim is too old, or has updates off';
  }

  /** The newest release of each program that a deployment or a profile needs. */
  async neededVersions(): Promise<(number | undefined)[]> {
    const [releases, needed] = [
      await this.#options.artifacts.list(),
      [...(await this.#all()), ...(await this.#profiles())],
    ];
    return needed.map((one) => releasesOf(releases, one)[0]?.manifest.version);
  }

  /** The program that a device has from `lattice deploy`, unless its profile's wins. Needs no quorum. */
  async ownProgram(device: string): Promise<string | undefined> {
    const local = { consistency: 'serializable' } as const;
    const [winner] = this.#deploymentsOf(device, await this.#all(local), await this.#profiles(local));
    return winner && !winner.profile ? plainName(winner.name) : undefined;
  }

  async list(): Promise<DeploymentView[]> {
    const [all, releases] = [await this.#all(), await this.#options.artifacts.list()];
    const byWinner = Map.groupBy(await this.#pis(all, await this.#profiles()), ({ deployments }) => deployments[0]);
    return all.map((one) => {
      const [{ id, version, profile, selector, isHalted, by }, pis = []] = [one, byWinner.get(one)];
      const own = releasesOf(releases, one);
      const running = pis.map(reportOf).filter((it) => it?.state === 'done' && isAmong(own, it.version)).length;
      const words = profile ? `profile ${profile}` : [...selector.devices, ...(selector.where ?? [])].join(' ');
      const state = { isHalted, hasRelease: own.length > 0, devices: pis.length, running };
      return { id, program: plainName(one.name), version, selector: words, ...state, by };
    });
  }

  async remove(id: string, actor: object): Promise<void> {
    const act = { act: DEPLOYMENTS.remove.audit, details: { name: id, ...actor } };
    await this.#options.records.change(id, act, (_, { modRevision }) => {
      if (modRevision > 0) return undefined;
      const remedy = 'See `lattice deployment list`.';
      throw new LatticeError('ROLLOUT_UNKNOWN', `There is no deployment ${id}.`, { remedy });
    });
  }

  /** Starts a program's rollout, and in the same transaction makes it stand for this site's devices. Rejects as `Rollouts.begin` does. */
  async begin(request: RolloutRequest, by: string): Promise<RolloutView> {
    const { config, artifacts, rollouts } = this.#options;
    const { where, devices = where ? [`${config.site}/*`] : [], waves, failingMax, patienceMs } = request;
    const own = (keys: string[]): string[] =>
      keys
        .map((key) => key.split('/'))
        .flatMap(([site = '', name = '']) => (matchesPattern(site, config.site) ? name : []));
    const artifact = await artifacts.get(request.name, request.version);
    if (artifact === undefined || own(devices).length === 0) return rollouts.begin(request, by);
    const selector = { devices: own(devices), exclude: [], locations: [], ...(where && { where }) };
    const given = { selector, first: own(request.first), pace: { waves, failingMax, patienceMs }, by };
    const record = recordOf(artifact, await this.#all(), given);
    const pis = await this.#pis([record], []);
    // Without a device to try the release on, a rollout could only wait, and halt in the end.
    const absent = pis.some(isOnline) || request.first.length > 0 ? pis.filter(({ meta }) => !meta) : pis;
    const writes = [{ op: 'put', key: DEPLOYMENT_RECORDS.prefix + record.id, value: JSON.stringify(record) } as const];
    const standing = { deployment: record.id, absent: absent.map(({ key }) => key), writes };
    return rollouts.begin({ ...request, version: record.version }, by, standing);
  }

  /** Call it on the leader. Resolves with whether there is anything to keep watching. */
  async reconcile(rollouts: readonly Rollout[]): Promise<boolean> {
    const { clock, artifacts } = this.#options;
    if (clock.monotonicMs() < this.#nextLookMs) return true;
    const local = { consistency: 'serializable' } as const;
    if ((await this.#all(local)).length + (await this.#profiles(local)).length === 0) {
      this.findings = [];
      return false;
    }
    this.#nextLookMs = clock.monotonicMs() + Math.max(LOOK_MS.min, this.#fleetSize * LOOK_MS.perDevice);
    // The records are read first, so that the releases include all of theirs.
    const [stored, profiles, releases] = [
      await this.#all(),
      await this.#profiles(),
      await artifacts.list({ isFresh: true }),
    ];
    const all = await this.#settle(stored, rollouts, profiles, releases);
    this.findings = [...profiles, ...all.filter(({ profile }) => !profile)]
      .filter((one) => !hasRelease(releases, one))
      .map(missingRelease);
    const foreign = releases.filter(({ origin }) => origin !== undefined);
    const due = Map.groupBy(await this.#pis(all, profiles), (pi) => {
      if (!isOnline(pi) || !pi.meta?.runsApps) return undefined;
      const [winner] = pi.deployments;
      // During a halt, a Pi that has no program gets the last one that worked.
      const fallback = heldVersion(pi) === 0 ? pi.deployments.find((one) => one.isProven && !one.isHalted) : undefined;
      const target = winner?.isHalted ? fallback : winner;
      if (target === undefined) return undefined;
      const [own, wanted] = [releasesOf(releases, target), wantedVersion(pi)];
      // Another site's rollout is no deployment here, but it too wins if it is the later one.
      const isOverridden = wanted > target.version && isAmong(foreign, wanted);
      return own.length === 0 || isAmong(own, wanted) || isOverridden ? undefined : target;
    });
    for (const [one, pis] of due) {
      if (one === undefined || rollouts.some((it) => it.plan.deployment === one.id && !isOver(it.progress))) continue;
      await this.#follow(one, pis.slice(0, DEVICES_MAX), releasesOf(releases, one)[0] as Artifact).catch((error) => {
        if (codeOf(error) !== 'ROLLOUT_BUSY') throw error;
      });
    }
    return true;
  }

  /** Brings the records up to date with the profiles, the releases and the rollouts. Resolves with those that remain, the latest first. */
  async #settle(stored: Deployment[], rollouts: readonly Rollout[], profiles: ProfileProgram[], releases: Artifact[]) {
    const { records } = this.#options;
    const all = stored.map((one) => ({ ...one, ...stateOf(one, rollouts) }));
    for (const program of profiles) {
      const profile = program.profile.name;
      const [artifact] = releasesOf(releases, program);
      const latest = all.find((one) => one.profile === profile);
      if (artifact === undefined || (latest && releasesOf([artifact], latest).length > 0)) continue;
      const selector = { devices: [], exclude: [], locations: [] };
      const record = recordOf(artifact, all, {
        profile,
        selector,
        first: [],
        pace: ROLLOUT_DEFAULTS,
        by: `profile ${profile}`,
      });
      all.unshift(await records.change(record.id, undefined, () => record));
    }
    const isKept = (one: Deployment): boolean =>
      // Removing the release is one way to end a halt. Any other deployment waits for its release to be uploaded again.
      (hasRelease(releases, one) || !one.isHalted) &&
      (one.profile === undefined || profiles.some(({ profile }) => profile.name === one.profile)) &&
      !all.some((later) => supersedes(later, one));
    for (const one of all) {
      const [{ id, isProven, isHalted }, before = one] = [one, stored.find(({ id }) => id === one.id)];
      if (isKept(one) && before.isProven === isProven && before.isHalted === isHalted) continue;
      await records.change(id, undefined, (known) =>
        known && isKept(one) ? { ...known, isProven, isHalted } : undefined,
      );
    }
    return all.filter(isKept);
  }

  async #follow({ id, name, pace, by, isProven }: Deployment, pis: Pi[], newest: Artifact): Promise<void> {
    const { config, artifacts, rollouts, reportedVersion } = this.#options;
    let { version } = newest.manifest;
    const isOfSite = allSiteKeys(config).some((key) => siteArtifactKey(key).publicKey === newest.release.publicKey);
    // Devices refuse to go back, so a Pi that comes from a later program needs the same content under a new version.
    if (isOfSite && pis.some((pi) => heldVersion(pi) > version)) {
      version = 1 + Math.max(await artifacts.newestVersion(name), reportedVersion());
      const key = siteArtifactKey(config.siteKey);
      await artifacts.publish(signRelease({ ...newest.manifest, version }, newest.release.chunks, key));
    }
    const devices = pis.map(({ device }) => `${config.site}/${device}`);
    await rollouts.begin({ name, version, devices, first: [], ...pace }, by, { deployment: id, isProven });
  }

  /** The latest first. */
  async #all(read?: ReadOptions): Promise<Deployment[]> {
    const { records } = await this.#options.records.read(read);
    return [...records.values()].sort((one, other) => other.order - one.order || other.version - one.version);
  }

  /** The profiles that have a program, the one that wins first. */
  async #profiles(read?: ReadOptions): Promise<ProfileProgram[]> {
    const { records } = await this.#options.profiles.read(read);
    return [...records.values()].sort(byPrecedence).flatMap((profile) => {
      const { program } = profile;
      return program ? { profile, name: APP_PREFIX + program.name, digest: program.digest } : [];
    });
  }

  #deploymentsOf(device: string, all: Deployment[], profiles: ProfileProgram[]): Deployment[] {
    const facts = this.#options.devices.factsOf(device);
    const winner = profiles.find(
      ({ profile }) => selects(selectorOf(profile), device, facts) && isEntitled(profile, device, facts),
    );
    return deploymentsOf(all, device, facts, winner?.profile.name);
  }

  /** The devices that one of the deployments applies to, and that run programs or have yet to say so. */
  async #pis(all: Deployment[], profiles: ProfileProgram[]): Promise<Pi[]> {
    const { config, devices, evidenceOf } = this.#options;
    await devices.labels.catchUp();
    const names = await devices.matching(undefined);
    this.#fleetSize = names.length;
    return names.flatMap((device) => {
      const deployments = this.#deploymentsOf(device, all, profiles);
      if (deployments.length === 0) return [];
      const key = `${config.site}/${devices.ownName(device)}`;
      const pi = { ...evidenceOf(key), device, key, deployments };
      return (pi.meta ? mayRunApps(pi.meta) : pi.lastSeenMs === undefined) ? pi : [];
    });
  }
}

function missingRelease(one: Deployment | ProfileProgram): Finding {
  const subject = 'id' in one ? { deployment: one.id } : { profile: one.profile.name };
  return findingOf('PROGRAM_MISSING', subject, { program: plainName(one.name) });
}

function recordOf(
  { manifest }: Artifact,
  others: Deployment[],
  given: Pick<Deployment, 'profile' | 'selector' | 'first' | 'pace' | 'by'>,
): Deployment {
  const { name, version } = manifest;
  const [order, label] = [1 + (others[0]?.order ?? 0), `${plainName(name)}-${version}`];
  const id = others.some((one) => one.id === label) ? `${label}-${order}` : label;
  return { id, order, name, version, digest: digestOf(manifest), ...given, isProven: false, isHalted: false };
}

function stateOf(one: Deployment, all: readonly Rollout[]): Partial<Deployment> {
  const own = all.filter(({ plan }) => plan.deployment === one.id);
  const isProven =
    one.isProven || own.some(({ plan, progress }) => progress.phase === 'done' && plan.devices.length > 0);
  const last = own.at(-1);
  if (last === undefined) return {};
  // A program that works elsewhere goes on to new devices once those that it has failed on were given another.
  return { isProven, isHalted: last.progress.phase === 'halted' && !(isProven && isOvertaken(last, all)) };
}
