import { join } from 'node:path';
import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { versioned } from '../../core/base/files/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import type { ShardMap, ShardsStatus } from '../../core/protocol/index.ts';
import { migrateStandbyLog } from '../../migrations/standby-log.ts';
import type { SharedState } from '../cluster/crdt/index.ts';
import type { GatewayConfig } from '../config.ts';
import { ownAccount, shardAccounts } from '../pipeline/accounting/index.ts';
import type { MeshClient } from '../pipeline/ingest/index.ts';
import { SettingsGate } from '../pipeline/settings-gate.ts';
import {
  DiskHandover,
  exchangeMaps,
  handOverLosses,
  LoadMeter,
  loadMap,
  ShardService,
  shareLostCounts,
  Watermarks,
  watchUnreachable,
} from '../pipeline/shards/index.ts';
import type { LiveSettings } from '../settings/index.ts';
import type { Cluster } from './cluster.ts';
import type { GatewayDeps } from './deps.ts';
import type { Readings } from './readings.ts';

const MAP_FILE = versioned('shards.json');

export interface ShardPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  cluster: Cluster;
  /** Gives mesh time. */
  clock: Clock;
  settings: LiveSettings;
  readings: Readings;
  shared: SharedState;
  client: Pick<MeshClient, 'setShards' | 'isUp'>;
}

export class ShardParts {
  readonly service: ShardService;
  readonly settings: SettingsGate;
  readonly watermarks: Watermarks;
  /**
   * The shards for which this gateway was the standby or next owner at startup. Their readings are skipped if they arrive by
   * MQTT subscription instead of the feed, from a journal of format 1, as the owners got them too.
   */
  readonly mirrored: ReadonlySet<number>;
  readonly #readings: Readings;
  readonly #stopped = new AbortController();
  readonly #load: LoadMeter;
  readonly #losses: ReturnType<typeof handOverLosses>;
  readonly #stopSharing: () => void;
  readonly #startExchange: () => () => void;
  #stopExchange: (() => void) | undefined;
  readonly #handover: DiskHandover;
  #covering: Timer | undefined;
  readonly #stopListening: () => void;

  static async open(options: ShardPartsOptions): Promise<ShardParts> {
    const mapFile = join(options.config.dataDir, MAP_FILE);
    return new ShardParts(options, mapFile, await loadMap(mapFile));
  }

  private constructor(
    { config, deps, cluster, clock, settings, readings, shared, client }: ShardPartsOptions,
    mapFile: string,
    savedMap: ShardMap | undefined,
  ) {
    const { agreement } = cluster;
    const { coordinator, transport } = agreement;
    const { intake, recovered, buffer } = readings;
    this.#readings = readings;
    this.#load = new LoadMeter({
      messages: () => intake.counters.received,
      bufferBytes: () => buffer.log.bytes,
      bufferBytesMax: config.buffer.bytesMax,
      monotonicMs: () => deps.clock.monotonicMs(),
    });
    this.#losses = handOverLosses(transport, recovered.delivery);
    this.#stopSharing = shareLostCounts(transport, recovered.delivery, { clock: deps.clock, peers: () => peers });
    this.settings = new SettingsGate({
      shared,
      clock: deps.clock,
      isAlone: config.members.length === 1,
      // Lets several gateways start a new site together. That never applies under `lattice serve` (which sets `machines`), where a site
      // begins with one node and the others join it.
      mayBootstrap: config.machines === undefined,
      // Also waits for the site's settings from the KV store, since the time zone affects how readings are decoded.
      hasShardMap: () => this.service.roles.map !== undefined && settings.state === 'current',
    });
    let peers: string[] = [];
    this.service = new ShardService({
      ...deps,
      random: deps.random.fork('shards'),
      mapFile,
      savedMap,
      gateway: config.id,
      members: config.members,
      group: coordinator,
      load: () => this.#load.report(),
      subscribe: (shards, gained) => {
        client.setShards(shards, gained);
        this.watermarks.reset();
        void this.watermarks.publish();
        this.#losses.send(peers);
        readings.feed.restart(gained);
      },
      hasSettings: () => this.settings.isOpen,
      onLost: (shards) => readings.forget(shards),
    });
    this.#startExchange = () => exchangeMaps(transport, this.service, () => [config.id, ...peers]);
    const { roles } = this.service;
    this.mirrored = new Set([...roles.with('standBy'), ...roles.with('next')]);
    this.watermarks = new Watermarks({
      transport,
      dedupIndex: recovered.dedupIndex,
      journals: recovered.delivery.journals,
      recipients: (shard) => roles.othersOf(shard),
      syncNumbered: () => readings.intake.syncNumbered(),
    });
    const { takeoverAfterMs: afterMs } = config.membership;
    const unreachable = (): string[] => peers.filter((name) => !transport.isUp(name));
    this.#handover = new DiskHandover({
      gateway: config.id,
      transport,
      peers: () => peers,
      wallMs: () => clock.wallMs(),
      hasDiskFault: () => readings.diskState !== undefined,
      canRead: () => this.settings.isOpen && client.isUp && roles.map !== undefined,
    });
    let isMember = false;
    this.#stopListening = agreement.onMembers((names) => {
      peers = names.filter((name) => name !== config.id);
      if (afterMs !== undefined && peers.length > 0)
        this.#covering ??= watchUnreachable({ clock: deps.clock, afterMs, unreachable }, (gone) =>
          this.service.cover(gone, this.#handover.tick()),
        );
      const wasMember = isMember;
      isMember = names.includes(config.id);
      if (wasMember && !isMember) this.service.leave();
      if (!wasMember && isMember) this.service.join();
    });
  }

  owns(shard: number): boolean {
    return this.settings.hasCopy && this.service.roles.of(shard) === 'owner';
  }

  /** Tells the other gateways of a shard how far it is stored, before the cursors commit. */
  beforeCommit(): unknown {
    return this.watermarks.publish();
  }

  /** Resolves when the gateway has its settings, or is stopping. */
  async start(): Promise<void> {
    this.#load.start();
    this.service.start();
    this.watermarks.start();
    this.#stopExchange = this.#startExchange();
    const { hasCopy } = this.settings;
    const opened = this.settings.wait(this.#stopped.signal);
    if (this.settings.isOpen) return;
    await opened;
    if (this.settings.isOpen) this.service.resume(!hasCopy);
  }

  /** Call it after closing the broker connection, and before closing the buffer and consensus. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#covering?.cancel();
    this.#stopListening();
    this.#losses.stop();
    this.#stopSharing();
    this.#stopExchange?.();
    this.#handover.stop();
    this.watermarks.stop();
    await this.service.stop();
    this.#load.stop();
  }

  status(): ShardsStatus {
    const { recovered, intake, feed } = this.#readings;
    const { dedupIndex, tally, delivery } = recovered;
    return {
      ...this.service.status(),
      owned: shardAccounts(dedupIndex, this.service.roles.with('owner'), delivery),
      own: ownAccount(dedupIndex, tally, intake.counters),
      takeovers: { shards: this.service.takenOver, ...feed.takeovers },
      watermarksRefused: this.watermarks.refused,
    };
  }

  /** Ingests and deletes the `standby` message log, if the data folder has one. */
  async migrate(config: GatewayConfig, deps: GatewayDeps): Promise<void> {
    const readings = this.#readings;
    try {
      await migrateStandbyLog({
        dataDir: config.dataDir,
        clock: deps.clock,
        dedupIndex: readings.recovered.dedupIndex,
        owns: (shard) => this.service.roles.of(shard) === 'owner',
        take: ({ topic, payload, receivedMs, position }) => readings.intake.take(topic, payload, receivedMs, position),
      });
    } catch (error) {
      const why = { code: codeOf(error), reason: messageOf(error) };
      deps.log.error(why, 'failed to migrate the standby log; the next start tries again');
    }
    readings.forget(this.mirrored);
  }
}
