import type { FastifyInstance } from 'fastify';
import type { Registry } from 'prom-client';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import type { BackupSource } from '../admin/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { IsDeleted, Move } from '../edits/index.ts';
import type { AlertService } from '../features/alerts/index.ts';
import type { Job } from '../jobs/scheduler/index.ts';
import type { ReadingBatch, Stage } from '../series/index.ts';
import type { Site } from './site.ts';

/** A problem that `status`, `doctor` and the console report. */
export type Finding = NonNullable<GatewayStatus['problems']>[number];

export type DeviceChange = Move | { kind: 'remove'; site: string; device: string };

/** An optional part of a gateway. `gateway/features/index.ts` lists them. */
export interface Feature<R extends Running = Running> {
  name: string;
  /** Called before the first reading is ingested. Returns undefined if the feature does not apply to this gateway. */
  start(site: Site): Promise<R | undefined> | R | undefined;
}

/** The hooks of a started feature. The gateway calls only those that are present. */
export interface Running {
  /** Registers HTTP routes. The gateway has authenticated a request before it reaches them. */
  routes?(app: FastifyInstance): void;
  /** Steps that change a reading before it is buffered. */
  stages?: readonly Stage[];
  /** Called with the readings from index `from` up to `to`, once they are buffered. Must not block, throw or keep the batch. */
  observe?(batch: ReadingBatch, from: number, to: number): void;
  /** Like `observe`, but only for a reading that is its device's newest, even if it cannot be stored. It may come twice. */
  observeNewest?(batch: ReadingBatch, index: number): void;
  /** Called with a reading that cannot be stored now. `observe` gets it too if it is stored later. */
  observeUnstored?(batch: ReadingBatch, index: number): void;
  /** Whether `observeNewest` must get live readings while the disk fails. */
  hasRules?(): boolean;
  /** The shards whose readings must be fetched from the brokers without the usual batching delay. */
  urgentShards?(): number[];
  /** Called when another gateway takes over the devices of these shards. */
  onShardsLost?(shards: ReadonlySet<number>): void;
  /**
   * Must be idempotent. A rename or merge is reported on the leader, and retried until every feature has succeeded. A removal is
   * reported on the gateway that ingests the device.
   */
  onDevice?(change: DeviceChange): Promise<unknown> | undefined;
  /** Called when a third-party device that this gateway ingested was evicted, removed or renamed, for state in its memory. */
  onForgotten?(site: string, device: string): void;
  /** Called at a hub when a connected site has renamed or merged a device. Must be idempotent. */
  onSiteMove?(site: string, from: string, to: string): Promise<unknown> | undefined;
  /** Called on every gateway when it learns of a rename or merge, for state in its memory. */
  onMoved?(move: Move): void;
  /** Called on every gateway, at least once, for each device that a deletion selects. `entry` has the values that are left. */
  onDeleted?(entry: DeviceEntry, isDeleted: IsDeleted): void;
  /** Called on every gateway after an edit was applied to the stores, with the names or patterns of its devices. */
  onHistoryEdited?(devices: readonly string[]): void;
  /** Called on the gateway that has imported a file. */
  onImported?(): void;
  /** Whether a `site` tag belongs to a connected site, so that local devices may not use it. */
  isRemoteSite?(name: string): boolean;
  /** Work that the site's leader runs on a schedule. */
  job?: Job;
  /** The site's alerts, which a connected site sends to its hub. */
  alerting?: AlertService['engine'] | undefined;
  findings?(): Finding[];
  /** `lattice status` names those that are nearly reached. */
  limits?(): NonNullable<GatewayStatus['limits']>;
  /** The feature's own sections of `GET /status`. */
  status?(): Partial<GatewayStatus>;
  fillMetrics?(registry: Registry): void;
  /** Adds data to a backup. The KV store and the CRDT state are in it already. */
  backup?: BackupSource;
  /** Called when devices are about to lose their connection to the whole site. */
  suspend?(reason: string): unknown;
  resume?(): void;
  /** Called while the broker still delivers and readings still arrive. */
  stop?(): unknown;
  /** Called after the last reading was observed, while the KV store is still open. */
  close?(): unknown;
}
