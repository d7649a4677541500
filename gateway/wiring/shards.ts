import { join } from 'node:path';
import type { ShardsStatus } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { openLog } from '../../core/wal/index.ts';
import type { GatewayConfig } from '../config.ts';
import { gatheringOf } from '../pipeline/buffer/index.ts';
import type { MeshClient } from '../pipeline/ingest/index.ts';
import {
  LoadMeter,
  loadMap,
  ShardService,
  StandByLog,
  TakenOver,
  TransportWatermarks,
} from '../pipeline/shards/index.ts';
import type { GatewayDeps } from './deps.ts';
import type { Readings } from './readings.ts';
import type { SiteParts } from './site.ts';

export interface ShardPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  site: SiteParts;
  meshClock: Clock;
  readings: Readings;
  client: Pick<MeshClient, 'setShards'>;
}

/** Shards that move: what a gateway that takes part in an agreement needs to own some, and to stand by for others. */
export class ShardParts {
  readonly service: ShardService;
  readonly #standBy: StandByLog;
  readonly #load: LoadMeter;
  readonly #watermarks: TransportWatermarks | undefined;
  readonly #stopListening: () => void;

  /** The agreement has to be open; undefined where there is none. */
  static async open(options: ShardPartsOptions): Promise<ShardParts | undefined> {
    const { config, deps, site } = options;
    const { agreement } = site;
    if (agreement === undefined) return undefined;
    const log = await openLog(
      {
        directory: join(config.dataDir, 'standby'),
        atBound: 'drop-oldest',
        ...config.standBy,
        ...gatheringOf(config.buffer),
      },
      { clock: deps.clock },
    );
    try {
      const mapFile = join(config.dataDir, 'shards.json');
      const takenOver = await TakenOver.load(join(config.dataDir, 'taken-over.json'), log.nextPosition);
      return new ShardParts(
        options,
        agreement,
        new StandByLog(log, await log.cursor('open'), takenOver),
        mapFile,
        await loadMap(mapFile),
      );
    } catch (error) {
      await log.close();
      throw error;
    }
  }

  private constructor(
    { config, deps, meshClock, readings, client }: ShardPartsOptions,
    agreement: NonNullable<SiteParts['agreement']>,
    standBy: StandByLog,
    mapFile: string,
    savedMap: Awaited<ReturnType<typeof loadMap>>,
  ) {
    const { clock } = deps;
    const { coordinator, transport } = agreement;
    const { intake, replicator, recovered, buffer } = readings;
    this.#standBy = standBy;
    this.#load = new LoadMeter({
      messages: () => intake.counters.received + standBy.counters.mirrored,
      bufferBytes: () => buffer.bytes,
      bufferBytesMax: config.buffer.bytesMax,
      monotonicMs: () => clock.monotonicMs(),
    });
    let watermarks: TransportWatermarks | undefined;
    this.service = new ShardService({
      ...{ ...deps, random: deps.random.fork('shards'), meshClock, mapFile, savedMap, standBy },
      ...{ dedupIndex: recovered.dedupIndex, tally: recovered.tally, gateway: config.id, members: config.members },
      group: coordinator,
      watermarks: (recipients) => {
        watermarks = new TransportWatermarks({ transport, clock, recipients });
        return watermarks;
      },
      take: (topic, payload, receivedMs) => intake.take(topic, payload, receivedMs),
      buffer: () => ({ nextPosition: buffer.nextPosition, storedPosition: replicator.position }),
      counters: () => intake.counters,
      load: () => this.#load.report(),
      subscribe: (shards, again) => client.setShards(shards, again),
      onLost: (shards) => readings.forget(shards),
    });
    this.#watermarks = watermarks;
    let isMember = false;
    this.#stopListening = agreement.onMembers((names) => {
      const wasMember = isMember;
      isMember = names.includes(config.id);
      if (wasMember && !isMember) this.service.leave();
      if (!wasMember && isMember) this.service.join();
    });
  }

  start(): void {
    this.#load.start();
    this.service.start();
    this.#watermarks?.start();
  }

  /** The connection to the broker has to be closed before, and the buffer and the agreement afterwards. */
  async stop(): Promise<void> {
    this.#stopListening();
    this.#watermarks?.stop();
    await this.service.stop();
    this.#load.stop();
    await this.#standBy.close();
  }

  status(): ShardsStatus {
    return this.service.status();
  }
}
