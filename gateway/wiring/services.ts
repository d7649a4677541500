import type { Logger } from 'pino';
import type { Authenticator, Authority } from '../../core/auth/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { DecodeOptions, GatewayStatus } from '../../core/protocol/index.ts';
import type { Liveness, SilenceLimit } from '../../core/protocol/liveness/index.ts';
import type { AdminApi, RequestAudit } from '../api/index.ts';
import type { Collections } from '../collections/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { FleetState, SharedStore } from '../devices/live-state/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { LatestFeed } from '../latest/index.ts';
import type { TimeSeriesStore } from '../outputs/index.ts';
import type { NameClaims, ScratchStore } from '../pipeline/ingest/index.ts';
import type { SiteInspector } from '../pipeline/trace/index.ts';
import type { LiveSettings } from '../settings/index.ts';
import type { BrokerSession } from './broker-session.ts';
import type { Cluster } from './cluster.ts';
import type { GatewayDeps } from './deps.ts';
import type { DeviceDirectory } from './directory.ts';
import type { Provided, Running } from './feature.ts';
import type { Features } from './features.ts';
import type { FleetParts } from './fleet.ts';
import type { InputParts } from './inputs.ts';
import type { LeaderTasks } from './leader-tasks.ts';
import type { MeshTime } from './mesh-time.ts';
import type { Readings } from './readings.ts';
import type { Scopes } from './scopes.ts';
import type { ShardParts } from './shards.ts';

/** The gateway's own services. All are finished before the first feature starts. */
export interface Services {
  config: GatewayConfig;
  /** Its wallMs() is mesh time, the time that the site's nodes synchronize to. `deps.clock` has this machine's own time. */
  clock: Clock;
  log: Logger;
  deps: GatewayDeps;
  meshTime: MeshTime;
  settings: LiveSettings;
  collections: Collections;
  cluster: Cluster;
  leaderTasks: LeaderTasks;
  shards: ShardParts;
  /** Whether this gateway ingests the devices of a shard. */
  owns: (shard: number) => boolean;

  authenticator: Authenticator;
  /** What a route needs to check access and to write to the audit log. */
  admin: AdminApi;
  requestAudit: RequestAudit;
  /** What a token's issuer is checked against. */
  authority: Authority;
  /** Like `authority`, with the brokers' users, since this gateway's copy lags after it was offline. Rejects with UNREACHABLE. */
  currentAuthority: () => Promise<Authority>;
  scopes: Scopes;

  broker: BrokerSession;
  /** The site's name, present time zone and trusted accounts. */
  decoding: DecodeOptions;
  inputs: InputParts;
  /** What devices have declared about their messages, such as Home Assistant discovery. */
  declarations: SharedStore;
  /** Like `declarations`, plus what was declared in messages that could not be stored. */
  liveDeclarations: ScratchStore;
  claims: NameClaims;
  /** The name, before any rename, that an untrusted account's device would get now. `login` may be a bridge's login or id. */
  trialName: (device: string, login: string) => string;
  readings: Readings;
  /** The store for queries: a single store, or a client for its group. */
  store: TimeSeriesStore;
  /** The extra outputs, which only receive readings. */
  copies: readonly TimeSeriesStore[];

  /** The CRDT state that the gateways share. */
  state: FleetState;
  fleet: FleetParts;
  devices: DeviceDirectory;
  /** A device's silence limit, and its state by that limit now. */
  livenessOf: (entry: DeviceEntry) => { silence: SilenceLimit; liveness: Liveness };
  /** Each device's newest values, for the features that evaluate rules. */
  latest: LatestFeed;
  /** Asks the site's other gateways and its brokers about a device or topic. */
  inspector: SiteInspector;
  /** `syncs: false` skips flushing pending readings first, which avoids disk writes but leaves those readings counted as queued. */
  status: (options?: { syncs?: boolean }) => Promise<GatewayStatus>;
  /** Calls the hooks of all features. */
  features: Pick<Features, 'with' | 'emit'>;
}

/** A feature's service comes as a function. It returns undefined until that feature has started, and on a gateway that does not run it. */
type Available = Services & { [Name in keyof Provided]: () => Provided[Name] | undefined };

/** The named services, with the three that every feature gets. */
export type Needs<Name extends keyof Available = never> = Pick<Available, Name | 'config' | 'clock' | 'log'>;

/** An optional part of a gateway. `gateway/features/index.ts` lists them. */
export interface Feature<Name extends keyof Available = keyof Available> {
  name: string;
  needs: readonly Name[];
  /** Called before the first reading is ingested. Returns undefined if the feature does not apply to this gateway. */
  start: (services: Needs<NoInfer<Name>>) => Promise<Running | undefined> | Running | undefined;
}

/** Checks that `start` uses only the services that `needs` names. */
export function defineFeature<Name extends keyof Available = never>(feature: Feature<Name>): Feature {
  return feature;
}
