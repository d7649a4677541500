import type { FastifyInstance } from 'fastify';
import type { Registry } from 'prom-client';
import type { Revocable } from '../../core/operations/tokens.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import type { BackupSource } from '../admin/index.ts';
import type { ReadOptions } from '../cluster/coordination/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { EditEvent } from '../edits/index.ts';
import type { ReadingBatch } from '../series/index.ts';
import type { Site } from './site.ts';

/** A problem that `status`, `doctor` and the console report. */
export type Finding = NonNullable<GatewayStatus['problems']>[number];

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
  /** Called with the readings from index `from` up to `to`, once they are buffered. Must not block, throw or keep the batch. */
  observe?(batch: ReadingBatch, from: number, to: number): void;
  /** Called with a reading that cannot be stored now. `observe` gets it too if it is stored later. */
  observeUnstored?(batch: ReadingBatch, index: number): void;
  /**
   * Whether the feature has alert rules or automations. If so, the gateway keeps fetching readings for `site.latest` while its disk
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
