import type { FastifyInstance } from 'fastify';
import type { Registry } from 'prom-client';
import type { Item } from '../../core/hub/state.ts';
import type { SiteContacts } from '../../core/operations/sites.ts';
import type { Revocable } from '../../core/operations/tokens.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import type { BackupSource } from '../admin/index.ts';
import type { Expiry } from '../api/index.ts';
import type { ReadOptions } from '../cluster/coordination/index.ts';
import type { Section } from '../collections/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { EditEvent } from '../edits/index.ts';
import type { SiteView } from '../history/index.ts';
import type { ReadingBatch } from '../series/index.ts';

/** A problem that `status`, `doctor` and the console report. */
export type Finding = NonNullable<GatewayStatus['problems']>[number];

/** The sites that send their data to this one. */
export interface ConnectedSites {
  /** Whether a connected site has this name. If so, local devices may not publish readings under that site name. */
  has: (name: string) => boolean;
  /** Information about the connected sites. Undefined unless this site is a hub and has loaded the list of them. */
  readonly directory: SiteFacts | undefined;
  /** The view through which a connected site's history is queried; undefined for an unknown site. Throws SETTINGS_NOT_LOADED. */
  view(name: string): SiteView | undefined;
}

interface SiteFacts {
  contacts(): SiteContacts;
  devices(site: string): ReadonlyMap<string, Item<'device'>>;
  timeZone(site: string): string | undefined;
}

/** The switches that automations control. */
export interface Switches {
  /** Whether the separate MQTT connection on which automations send switch commands is up. */
  isConnected(): boolean;
  problems(): Finding[];
  /** The shards whose readings must be fetched from the brokers without the usual batching delay. */
  urgentShards(): number[];
  /**
   * Pauses the automations and commands each switch to its configured safe state. Call it when devices are about to lose their connection
   * to every node.
   */
  suspend(): unknown;
  resume(): void;
}

/** The services that features offer to each other, by name. A feature adds its own to this interface with `declare module`. */
export interface Provided {
  /** The gateway uses these three too. */
  connected: ConnectedSites;
  switches: Switches;
  /** Counts the readings that a retention deletes. */
  expiry: Expiry;
}

/** The hooks of a started feature. The gateway calls only those that are present. */
export interface Running {
  /** The services that other features can name in their `needs`. */
  provides?: { [Name in keyof Provided]?: Provided[Name] | undefined };
  /** Registers HTTP routes. The gateway has authenticated a request before it reaches them. */
  routes?(app: FastifyInstance): void;
  /**
   * Called with the readings from index `from` up to `to`, once they are buffered, the last of them at `position`. Must not block, throw
   * or keep the batch.
   */
  observe?(batch: ReadingBatch, from: number, to: number, position?: number): void;
  /** The first buffer position whose readings the feature must observe again after a crash or a failover. The feed's cursors wait for it. */
  heldPosition?(): number;
  /** Called with a reading that cannot be stored now. `observe` gets it too if it is stored later. */
  observeUnstored?(batch: ReadingBatch, index: number): void;
  /**
   * Whether the feature has alert rules or automations. If so, the gateway keeps fetching readings for `latest` while its disk
   * fails.
   */
  hasRules?(): boolean;
  /** Whether a user has put this device of the site away. */
  isAway?(device: string): boolean;
  /** The silence after which a rule reports the device, if any does. */
  alarmAfterMs?(entry: DeviceEntry): number | undefined;
  /** Called when a device or its history changes. A returned promise is awaited. */
  onEdit?(event: EditEvent): unknown;
  /** The feature's tokens and links that still work, for `lattice token list`. */
  tokens?(read: ReadOptions): Promise<Revocable[]>;
  /** The feature's records that `lattice site export` and `lattice apply` cover. */
  sections?: readonly Section[];
  findings?(): Finding[];
  /** The feature's own sections of `GET /status`. The `limits` of all features are joined. */
  status?(): Partial<GatewayStatus>;
  fillMetrics?(registry: Registry): void;
  /** Adds data to a backup. The KV store and the CRDT state are in it already. */
  backup?: BackupSource;
  /** Called at the start of a shutdown, while the broker is still connected and readings still arrive. */
  stop?(): unknown;
  /** Called after the last reading was observed, while the KV store is still open. */
  close?(): unknown;
}

export function joinedStatus(all: readonly Pick<Running, 'status'>[]): Partial<GatewayStatus> {
  const sections = all.map((each) => each.status?.());
  return Object.assign({}, ...sections, { limits: sections.flatMap((each) => each?.limits ?? []) });
}
