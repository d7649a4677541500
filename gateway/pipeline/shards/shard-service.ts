import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { ShardEntry, ShardMap, ShardsStatus, ShardsView } from '../../../core/protocol/index.ts';
import { type Coordinator, follow } from '../../cluster/coordination/index.ts';
import type { LoadReport } from './core/index.ts';
import type { Handovers } from './disk-handover.ts';
import { SHARDS_KEY, weightKey } from './keys.ts';
import { saveMap } from './map-file.ts';
import { Reporter } from './reporter.ts';
import { type RoleChange, Roles } from './roles.ts';
import { mapIn } from './shared-state.ts';

const LATE_MS = 10_000;

export interface ShardServiceOptions {
  gateway: string;
  /** The gateways that share the shards until there is a map. */
  members: readonly string[];
  mapFile: string;
  savedMap: ShardMap | undefined;
  group: Pick<Coordinator, 'get' | 'range' | 'watch' | 'put'>;
  clock: Clock;
  random: Random;
  log: Logger;
  load: () => LoadReport;
  /** Subscribes to exactly these shards. Those in `again` also get their retained messages. */
  subscribe: (shards: readonly number[], again: readonly number[]) => void;
  /** How long a removed gateway keeps its shards. Default 10,000. */
  leaveAfterMs?: number;
  /** No shard is handed over to this gateway while this is false. Default: always true. */
  hasSettings?: () => boolean;
  onLost: (shards: ReadonlySet<number>) => void;
}

/** Follows the shard map: takes over and hands over shards, and reports when this gateway is ready to own more. */
export class ShardService {
  readonly #options: ShardServiceOptions;
  readonly #roles: Roles;
  /** Aborted when this gateway rejoins after a removal. */
  #staying: AbortController | undefined;
  /** The newest map from the leader. */
  #latest: ShardMap | undefined;
  #hasReadKv = false;
  #subscribed: readonly number[] = [];
  #covered: readonly string[] = [];
  #handovers: Handovers = new Map();
  readonly #reporter: Reporter;
  readonly #stopped = new AbortController();
  #watching: Promise<void> = Promise.resolve();
  readonly #saving = serial();
  /** Shards taken over from failed owners since startup. */
  takenOver = 0;

  constructor(options: ShardServiceOptions) {
    const { gateway, members, savedMap } = options;
    this.#options = options;
    this.#roles = new Roles(gateway, members, savedMap);
    this.#latest = savedMap;
    this.#reporter = new Reporter(options);
  }

  get roles(): Roles {
    return this.#roles;
  }

  get latest(): ShardMap | undefined {
    return this.#latest;
  }

  /** Whether other gateways have this one's shards because its disk fails. */
  get hasHandedOver(): boolean {
    return (this.#handovers.get(this.#options.gateway)?.length ?? 0) > 0;
  }

  start(): void {
    this.#reporter.start();
    this.#watching = this.#watch();
  }

  /** Call it after closing the broker connection. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#watching, this.#saving.idle(), this.#reporter.stop()]);
  }

  /** The shards to subscribe to: those that this gateway owns or is about to take over. */
  get wanted(): number[] {
    return this.#roles.with().filter((shard) => this.#roles.of(shard) === 'owner' || this.#roles.isNext(shard));
  }

  /** Call when the broker's session covers exactly these shards. */
  subscribed(shards: readonly number[]): void {
    this.#subscribed = shards;
    const ready = this.#options.hasSettings?.() === false ? [] : shards.filter((shard) => this.#roles.isNext(shard));
    this.#reporter.ready(this.#roles.epoch, ready);
  }

  /** Call once the settings have loaded. Set `hasSkipped` if messages were ignored until then, to request the retained ones again. */
  resume(hasSkipped: boolean): void {
    this.#options.subscribe(this.wanted, hasSkipped ? this.#roles.with('owner') : []);
    this.subscribed(this.#subscribed);
  }

  view(): ShardsView {
    const { map, epoch, entries } = this.#roles;
    const members = map?.members ?? this.#options.members;
    return {
      gateway: this.#options.gateway,
      epoch,
      term: map?.term ?? 0,
      members: [...members],
      weights: Object.fromEntries(members.map((name) => [name, map?.weights[name] ?? { set: 1, factor: 1 }])),
      shards: entries.map(({ owner, standBy, next }, shard) => ({
        shard,
        owner,
        ...(standBy === undefined ? {} : { standBy }),
        ...(next === undefined ? {} : { next }),
      })),
    };
  }

  /**
   * Call when this gateway is removed from the cluster. It receives no more shard maps, so it releases its shards after
   * `leaveAfterMs`, which allows time for the handover.
   */
  leave(): void {
    const { clock, gateway, leaveAfterMs = LATE_MS } = this.#options;
    const staying = new AbortController();
    this.#staying = staying;
    void delay(clock, leaveAfterMs, AbortSignal.any([staying.signal, this.#stopped.signal])).then(() => {
      const { map } = this.#roles;
      if (staying.signal.aborted || this.#stopped.signal.aborted || map === undefined) return;
      // Epoch 0, so that any real map supersedes this one after a rejoin.
      this.#apply({ ...map, epoch: 0, shards: withoutGateway(map, gateway) });
    });
  }

  /** Call when this gateway joins or rejoins the cluster. */
  join(): void {
    this.#staying?.abort();
    if (this.#latest !== undefined && this.#latest.epoch > this.#roles.epoch) this.#apply(this.#latest);
  }

  /**
   * Overrides the shard map in memory until the next call: takes over the shards of the unreachable `gateways`, and reassigns those of
   * gateways with failing disks according to `handovers`.
   */
  cover(gateways: readonly string[], handovers: Handovers = new Map()): void {
    const { map } = this.#roles;
    if (map === undefined || isDeepStrictEqual([gateways, handovers], [this.#covered, this.#handovers])) return;
    [this.#covered, this.#handovers] = [gateways, handovers];
    this.#apply(map);
  }

  /** Replaces the saved map with a peer's newer one, unless this gateway has read the KV store since it started. Returns true if it did. */
  offer(map: ShardMap): boolean {
    if (this.#hasReadKv || map.epoch <= (this.#latest?.epoch ?? Infinity)) return false;
    this.#latest = map;
    this.#apply(map);
    return true;
  }

  /** Sets a gateway's weight for shard assignment. The leader applies it in its next shard map. */
  async setWeight(gateway: string, weight: number): Promise<void> {
    await this.#options.group.put(weightKey(gateway), String(weight));
  }

  status(): Pick<ShardsStatus, 'epoch' | 'standsBy' | 'next' | 'withoutStandBy'> {
    return {
      epoch: this.#roles.epoch,
      standsBy: this.#roles.with('standBy'),
      next: this.#roles.with().filter((shard) => this.#roles.isNext(shard)),
      withoutStandBy: this.#roles.entries.filter(({ standBy: name }) => name === undefined).length,
    };
  }

  #watch(): Promise<void> {
    return follow(this.#options, { key: SHARDS_KEY }, this.#stopped.signal, {
      // Until the current map has been read, the gateway keeps using `savedMap`.
      unloaded: 'wait',
      saved: 'wait',
      current: ({ records }) => {
        this.#hasReadKv = true;
        const [map] = [...records.values()].map(mapIn);
        // Accepts any changed map, even one with a lower epoch, because epochs go back when the KV store is restored from a snapshot.
        if (map === undefined || isDeepStrictEqual(map, this.#latest)) return;
        this.#latest = map;
        this.#apply(map);
      },
    });
  }

  #apply(map: ShardMap): void {
    const { clock, log, mapFile, subscribe, onLost } = this.#options;
    const change = this.#roles.change(map, this.#covered, this.#handovers);
    const { gained, lost, fromDead } = change;
    this.takenOver += fromDead.size;
    if (lost.size > 0) {
      onLost(lost);
      // Messages in flight can recreate state for the lost shards, so clear it again later.
      const { signal } = this.#stopped;
      void delay(clock, LATE_MS, signal).then(() => {
        if (!signal.aborted) onLost(new Set([...lost].filter((shard) => this.#roles.of(shard) !== 'owner')));
      });
    }
    subscribe(this.wanted, [...gained]);
    log.info({ epoch: map.epoch, ...sizes(change) }, 'applied a new shard map');
    void this.#saving(() => saveMap(mapFile, map)).catch((error: unknown) => {
      log.error({ code: codeOf(error), reason: messageOf(error) }, 'failed to save the shard map');
    });
  }
}

/** Reassigns a gateway's shards to their standbys, or else to any other member. */
function withoutGateway({ members, shards }: ShardMap, gateway: string): ShardEntry[] {
  const [anyone = ''] = members.filter((name) => name !== gateway);
  return shards.map(({ owner, standBy, next }) => {
    const [first = anyone, second] = [owner, standBy, next].filter((name) => name !== undefined && name !== gateway);
    return { owner: first, ...(second === undefined ? {} : { standBy: second }) };
  });
}

function sizes({ gained, lost, fromDead }: RoleChange): Record<string, number> {
  return { gained: gained.size, fromDead: fromDead.size, lost: lost.size };
}
