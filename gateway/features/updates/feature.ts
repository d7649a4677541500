import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { keepBytesFor } from '../../../core/base/files/index.ts';
import { ARTIFACT_VERSION_MAX } from '../../../core/device/artifacts/index.ts';
import { APP_TRACK, FIRMWARE_TRACK, parseWanted, updateReportSchema } from '../../../core/device/updates/index.ts';
import { hostPort } from '../../../core/net/index.ts';
import { isApp, ROLLOUTS } from '../../../core/operations/updates.ts';
import type { ShadowState } from '../../../core/protocol/index.ts';
import type { SnapshotRecord } from '../../admin/index.ts';
import { router } from '../../api/index.ts';
import { type Artifact, Artifacts, keepAddressesAnnounced, reachableUrls } from '../../devices/artifacts/index.ts';
import { canUpdate, type Evidence, mayRunApps, outcomeIn, Rollouts } from '../../devices/rollouts/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { PROFILE_RECORDS } from '../profiles/collection.ts';
import { DEPLOYMENT_RECORDS } from './collection.ts';
import { Deployments } from './deployments.ts';
import { programTargets } from './program-targets.ts';
import { artifactRoutes, rolloutRoutes } from './routes.ts';

const NEEDS = ['cluster', 'collections', 'deps', 'devices', 'fleet', 'state'] as const;
const KEPT_MAX = 10;
/** A recent release is kept beyond that, since its deployment may be about to start. */
const RECENT = { ms: 600_000, max: 60 };

declare module '../../wiring/feature.ts' {
  interface Provided {
    /** The program that a device has from a deployment of its own, if no profile's wins. */
    ownProgram: (device: string) => Promise<string | undefined>;
  }
}

type Given = Needs<(typeof NEEDS)[number]>;

/** Over-the-air updates: the stored releases (artifacts), and their rollouts to devices. */
export const updates = defineFeature({ name: 'updates', needs: NEEDS, start });

async function start({
  config,
  deps,
  clock,
  log,
  cluster,
  collections,
  fleet: { shadows },
  state,
  devices,
}: Given): Promise<Running> {
  const { id, site } = config;
  const { agreement, sites, membership } = cluster;
  const { transport, coordinator: group } = agreement;
  let members: readonly string[] = [];
  agreement.onMembers((names) => {
    members = names;
  });
  const artifacts = await Artifacts.open({
    keepBytes: keepBytesFor(config.buffer.freeBytesMin),
    clock,
    log,
    random: deps.random.fork('artifacts'),
    site,
    own: id,
    config: config.artifacts,
    transport,
    group,
    gateways: () => [id, ...members.filter((name) => name !== id && !membership.dead().has(name))],
    directory: join(config.dataDir, 'artifacts'),
  });
  const renamed = (rename: (device: string, site: string) => string) => (key: string) => {
    const [of = '', device = ''] = key.split('/');
    return `${of}/${rename(device, of)}`;
  };
  const nameOf = renamed(devices.nameOf);
  const evidenceOf = (key: string): Evidence => {
    const [of = '', device = ''] = nameOf(key).split('/');
    const availabilityChangedMs = state.devices.availabilityChangedMs(of, device);
    return {
      ...devices.entryIn(of, device),
      ...shadows.records.reported(key),
      desired: shadows.records.agreed(key),
      availabilityChangedMs,
      nowMs: clock.wallMs(),
    };
  };
  const rollouts: Rollouts = new Rollouts({
    group,
    sites,
    artifacts,
    clock,
    log,
    onLeadership: (listener) => agreement.onLeadership(listener),
    scope: `${site}/rollouts/${agreement.driver}`,
    outcomeOf: (device, plan, progress) => outcomeIn(evidenceOf(device), plan, progress),
    isOffline: (device) => evidenceOf(device).availability === 'offline',
    canUpdate: (device, artifact) => canUpdate(evidenceOf(device), artifact),
    mayRunApps: (device) => mayRunApps(evidenceOf(device).meta),
    devices: () => devices.ofAllSites().map((entry) => `${entry.site}/${entry.device}`),
    site,
    matching: (where) => devices.matching(where),
    nameOf,
    ownName: renamed(devices.ownName),
    whyAwaited: (device, { version }) => deployments.whyAwaited(device, version),
    deployments: (read) => deployments.ids(read),
    reconcile: (all) => deployments.reconcile(all),
  });
  const deployments = new Deployments({
    config,
    clock,
    devices,
    artifacts,
    rollouts,
    evidenceOf,
    records: collections.of(DEPLOYMENT_RECORDS),
    profiles: collections.of(PROFILE_RECORDS),
    reportedVersion: () => reportedVersion(),
  });
  const desired = () => [...shadows.records.keys(site)].map((key) => shadows.records.agreed(key)?.settings ?? {});
  const makeRoom = async (): Promise<void> => {
    const needed = await deployments.neededVersions();
    const isKept = ({ manifest, atMs }: Artifact, rank: number): boolean =>
      needed.includes(manifest.version) || (rank < RECENT.max && clock.wallMs() - atMs < RECENT.ms);
    return prunePrograms(artifacts, rollouts, desired, isKept);
  };
  const wantedBy = (device: string) =>
    [FIRMWARE_TRACK, APP_TRACK].flatMap(({ wanted }) => {
      const release = parseWanted(shadows.get(site, device)?.state.desired?.[wanted] ?? null);
      return typeof release === 'object' ? release : [];
    });
  const reportedVersion = (): number =>
    [...shadows.records.keys(site)].reduce((highest, key) => {
      const report = updateReportSchema.safeParse(shadows.records.reported(key).state[APP_TRACK.report]).data;
      // A device must not be able to use up the versions.
      return report && report.version < ARTIFACT_VERSION_MAX / 10 ? Math.max(highest, report.version) : highest;
    }, 0);
  let isLeader = false;
  agreement.onLeadership((token) => {
    isLeader = token !== undefined;
  });
  artifacts.start();
  rollouts.start();
  const stopped: AbortController = new AbortController();
  /**
   * Announces this gateway's download URLs to devices. They are built from the socket's bound address, since Fastify's own URL has the
   * loopback address when the server listens on all interfaces.
   */
  const announce = ({ address, port }: AddressInfo): void => {
    const url = `${config.tls?.required ? 'https' : 'http'}://${hostPort(address, port)}`;
    const urls = (): string[] => reachableUrls(url, config.artifacts.url);
    void keepAddressesAnnounced(group, { site, name: id, urls, clock: deps.clock, signal: stopped.signal });
  };
  return {
    provides: { ownProgram: (device) => deployments.ownProgram(device) },
    routes(app) {
      void app.register(artifactRoutes(artifacts, rollouts, config, makeRoom, wantedBy, reportedVersion));
      rolloutRoutes(router(app), rollouts, deployments);
      router(app)(ROLLOUTS.programTargets, ({ body }) => programTargets(devices, body));
      app.addHook('onListen', async () => announce(app.server.address() as AddressInfo));
    },
    findings: () => [...rollouts.findings(), ...(isLeader ? deployments.findings : [])],
    fillMetrics: (registry) => artifacts.fillMetrics(registry),
    backup: async () => chunksOf(artifacts, await artifacts.list()),
    async close() {
      stopped.abort();
      await rollouts.stop();
      await artifacts.stop();
    },
  };
}

async function* chunksOf(artifacts: Artifacts, releases: readonly Artifact[]): AsyncGenerator<SnapshotRecord> {
  const chunks = new Map(
    releases.flatMap(({ manifest, release }) =>
      release.chunks.map((hash) => [hash, `${manifest.name}@${manifest.version}`] as const),
    ),
  );
  for (const [hash, artifact] of chunks) {
    const bytes = await artifacts.read(hash);
    yield { type: 'chunk', artifact, hash, data: bytes && Buffer.from(bytes).toString('base64') };
  }
}

/** Removes all but the newest releases of programs, except those that a device's desired state or a rollout in progress names. `isKept` can keep more. */
export async function prunePrograms(
  artifacts: Pick<Artifacts, 'list' | 'remove'>,
  rollouts: Pick<Rollouts, 'isNeeded'>,
  desired: () => ShadowState[],
  isKept: (artifact: Artifact, rank: number) => boolean = () => false,
): Promise<void> {
  const programs = (await artifacts.list()).filter(({ manifest }) => isApp(manifest.name));
  programs.sort((one, other) => other.manifest.version - one.manifest.version);
  const old = programs.filter((one, rank) => !isKept(one, rank) && rank >= KEPT_MAX).map(({ manifest }) => manifest);
  if (old.length === 0) return;
  const wanted = desired().map((settings) => parseWanted(settings[APP_TRACK.wanted] ?? null));
  for (const { name, version } of old) {
    const isWanted = wanted.some((one) => typeof one === 'object' && one.version === version);
    if (!isWanted && !(await rollouts.isNeeded(name, version))) await artifacts.remove({ name, version });
  }
}
