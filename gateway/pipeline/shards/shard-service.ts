import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import {
  type ShardEntry,
  type ShardMap,
  type ShardsStatus,
  type ShardsView,
  shardTopic,
} from '../../../core/protocol/index.ts';
import type { Random } from '../../../core/random/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../../core/time/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import { type DedupIndex, ownAccount, shardAccounts, type Tally } from '../accounting/index.ts';
import type { LoadReport } from './core/index.ts';
import { weightKey } from './keys.ts';
import { saveMap } from './map-file.ts';
import { watchMap } from './map-watch.ts';
import { Reporter } from './reporter.ts';
import { type RoleChange, Roles } from './roles.ts';
import { coverageOf, type MirroredMessage, type StandByLog } from './standby/index.ts';
import { decodeWatermark, SettledTime, WatermarkPublisher, type Watermarks } from './watermarks/index.ts';

const PUBLISH_MS = 500;
const TRIM_INTERVAL_MS = 1_000;
const RETRY_MS = 500;
const LATE_MS = 10_000;

export interface ShardServiceOptions {
  gateway: string;
  /** The gateways that divide the shards before there is a map. */
  members: readonly string[];
  /** Where the map is kept, and what was kept there. */
  mapFile: string;
  savedMap: ShardMap | undefined;
  group: Pick<Coordinator, 'get' | 'range' | 'watch' | 'put'>;
  clock: Clock;
  /** Mesh time, for what gateways tell each other of times. */
  meshClock: Pick<Clock, 'wallMs'>;
  random: Random;
  log: Logger;
  dedupIndex: DedupIndex;
  tally: Tally;
  standBy: StandByLog;
  watermarks: (recipients: (shard: number) => readonly string[]) => Watermarks;
  /** Takes a message into the buffer; it came at that time, or now. */
  take: (topic: string, payload: Uint8Array, receivedMs?: number) => Promise<void>;
  /** The end of the buffer, and how far it is in the store. */
  buffer: () => { nextPosition: number; storedPosition: number };
  counters: () => { received: number; refused: number };
  load: () => LoadReport;
  /** From now on messages of exactly these shards are wanted; of `again` also what is retained. */
  subscribe: (shards: readonly number[], again: readonly number[]) => void;
  /** How long a gateway that was taken out keeps its shards. Default 10,000. */
  leaveAfterMs?: number;
  /** This gateway owns the shards no more. */
  onLost: (shards: ReadonlySet<number>) => void;
}

/**
 * What a gateway does by the map of shards: it takes in what it owns, keeps what it stands by for, takes over from owners that
 * died, says when it is ready to own more, and tells the others how far it is.
 */
export class ShardService {
  readonly #options: ShardServiceOptions;
  readonly #roles: Roles;
  /** Aborted when this gateway, which was taken out, is in the group again. */
  #staying: AbortController | undefined;
  /** The newest map of the group. */
  #told: ShardMap | undefined;
  readonly #watermarks: Watermarks;
  readonly #publisher: WatermarkPublisher;
  readonly #reporter: Reporter;
  readonly #settled = new SettledTime();
  /** Up to when the owner of a shard has stored what came, as it said. */
  readonly #settledMs = new Map<number, { owner: string; atMs: number }>();
  /** Shards whose kept messages are on their way into the buffer. */
  readonly #takingOver = new Map<number, number>();
  readonly #stopped = new AbortController();
  readonly #timers: Timer[] = [];
  #handOvers: Promise<void> = Promise.resolve();
  /** So that a full disk is told of once, and not for each message. */
  #isHandOverHeldUp = false;
  #watching: Promise<void> = Promise.resolve();
  #saving: Promise<void> = Promise.resolve();
  #stopListening: () => void = () => {};
  readonly #counters = { shards: 0, readings: 0, lastMs: 0, healed: 0, watermarksRefused: 0 };

  constructor(options: ShardServiceOptions) {
    const { gateway, members, savedMap, dedupIndex } = options;
    this.#options = options;
    this.#roles = new Roles(gateway, members, savedMap);
    this.#told = savedMap;
    this.#watermarks = options.watermarks((shard) => this.#roles.othersOf(shard));
    const isWanted = (shard: number): boolean => this.#roles.othersOf(shard).length > 0;
    this.#publisher = new WatermarkPublisher({ dedupIndex, watermarks: this.#watermarks, isWanted });
    this.#reporter = new Reporter(options);
  }

  get roles(): Roles {
    return this.#roles;
  }

  start(): void {
    const { clock } = this.#options;
    this.#stopListening = this.#watermarks.onChange((shard, gateway) => this.#learn(shard, gateway));
    this.#reporter.start();
    this.#timers.push(
      repeat(clock, PUBLISH_MS, () => this.#publish()),
      repeat(clock, TRIM_INTERVAL_MS, () => this.#trim()),
    );
    // What was kept of shards that became this gateway's own before it was stopped.
    this.#takeOver(new Set(this.#roles.with('owner')), new Set());
    this.#watching = this.#watch();
  }

  /** The connection to the broker has to be closed before. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#stopListening();
    for (const timer of this.#timers) timer.cancel();
    await Promise.all([this.#watching, this.#handOvers, this.#saving, this.#reporter.stop()]);
  }

  /**
   * Whether another gateway owns the shard and answers its devices, and this one only keeps its messages (`keep`). All else goes into
   * the buffer, also what comes late of a shard that it has nothing to do with any more: perhaps nobody else got it.
   */
  isKeptOnly(shard: number): boolean {
    const role = this.#roles.of(shard);
    return role === 'standBy' || role === 'next';
  }

  /** Resolves when the message may be acknowledged. */
  async keep(shard: number, topic: string, payload: Uint8Array): Promise<void> {
    await this.#options.standBy.keep({ shard, topic, payload, receivedMs: this.#options.meshClock.wallMs() });
  }

  /** The broker delivers exactly these shards from now on. */
  subscribed(shards: readonly number[]): void {
    const got = new Set(shards);
    const ready = [...got].filter((shard) => this.#roles.isNext(shard));
    this.#reporter.ready(this.#roles.epoch, ready);
  }

  /** The map that this gateway goes by. */
  view(): ShardsView {
    const { map, epoch, entries } = this.#roles;
    const members = map?.members ?? this.#options.members;
    return {
      ...{ gateway: this.#options.gateway, epoch, term: map?.term ?? 0, members: [...members] },
      weights: Object.fromEntries(members.map((name) => [name, map?.weights[name] ?? { set: 1, factor: 1 }])),
      shards: entries.map(({ owner, standBy, next }, shard) => ({
        ...{ shard, owner },
        ...(standBy === undefined ? {} : { standBy }),
        ...(next === undefined ? {} : { next }),
      })),
    };
  }

  /**
   * The others have taken this gateway out of their group, and hand its shards on to others. It hears of that no more, so it keeps them for as
   * long as that may take.
   */
  leave(): void {
    const { clock, gateway, leaveAfterMs = LATE_MS } = this.#options;
    const staying = new AbortController();
    this.#staying = staying;
    void delay(clock, leaveAfterMs, AbortSignal.any([staying.signal, this.#stopped.signal])).then(() => {
      const { map } = this.#roles;
      if (staying.signal.aborted || this.#stopped.signal.aborted || map === undefined) return;
      // Whatever map the group has is newer, should this gateway come back.
      this.#goBy({ ...map, epoch: 0, shards: withoutGateway(map, gateway) });
    });
  }

  /** This gateway is one of the group, perhaps again. */
  join(): void {
    this.#staying?.abort();
    if (this.#told !== undefined && this.#told.epoch > this.#roles.epoch) this.#goBy(this.#told);
  }

  /** Asks the leader to give a gateway that weight; it stands in the next map. Rejects as the group does. */
  async setWeight(gateway: string, weight: number): Promise<void> {
    await this.#options.group.put(weightKey(gateway), String(weight));
  }

  status(): ShardsStatus {
    const { dedupIndex, tally, standBy, counters } = this.#options;
    const { watermarksRefused, ...takeovers } = this.#counters;
    return {
      epoch: this.#roles.epoch,
      owned: shardAccounts(dedupIndex, this.#roles.with('owner')),
      own: ownAccount(dedupIndex, tally, counters()),
      standsBy: this.#roles.with('standBy'),
      next: this.#roles.with().filter((shard) => this.#roles.isNext(shard)),
      withoutStandBy: this.#roles.entries.filter(({ standBy: name }) => name === undefined).length,
      standByLog: { bytes: standBy.bytes, records: standBy.records, dropped: standBy.counters.dropped },
      takeovers: { ...takeovers },
      watermarksRefused,
    };
  }

  async #watch(): Promise<void> {
    for await (const map of watchMap(this.#options, this.#stopped.signal)) {
      if (map.shards.length === 0 || map.epoch <= this.#roles.epoch) continue;
      this.#told = map;
      this.#goBy(map);
    }
  }

  #goBy(map: ShardMap): void {
    const { clock, log, mapFile, subscribe, onLost } = this.#options;
    const change = this.#roles.change(map);
    const { gained, lost, fromDead } = change;
    this.#takeOver(gained, fromDead);
    if (lost.size > 0) {
      onLost(lost);
      // Messages that were on their way bring some of it back.
      const { signal } = this.#stopped;
      void delay(clock, LATE_MS, signal).then(() => {
        if (!signal.aborted) onLost(new Set([...lost].filter((shard) => this.#roles.of(shard) !== 'owner')));
      });
    }
    for (const shard of this.#settledMs.keys()) {
      if (this.#settledMs.get(shard)?.owner !== map.shards[shard]?.owner) this.#settledMs.delete(shard);
    }
    subscribe(this.#roles.with(), [...gained]);
    log.info({ epoch: map.epoch, ...sizes(change) }, 'applied a new shard map');
    this.#saving = this.#saving
      .then(() => saveMap(mapFile, map))
      .catch((error: unknown) => {
        log.error({ code: codeOf(error), reason: messageOf(error) }, 'failed to save the shard map');
      });
  }

  /** What was kept of the shards goes into the buffer, but for what their owners have stored. One after the other. */
  #takeOver(shards: ReadonlySet<number>, fromDead: ReadonlySet<number>): void {
    if (shards.size === 0) return;
    const startMs = this.#options.clock.monotonicMs();
    for (const shard of shards) this.#takingOver.set(shard, (this.#takingOver.get(shard) ?? 0) + 1);
    this.#handOvers = this.#handOvers.then(async () => {
      const readings = await this.#untilHandedOver(shards);
      for (const shard of shards) {
        const left = (this.#takingOver.get(shard) ?? 1) - 1;
        if (left > 0) this.#takingOver.set(shard, left);
        else this.#takingOver.delete(shard);
      }
      if (fromDead.size === 0 || readings === undefined) return;
      const tookMs = Math.round(this.#options.clock.monotonicMs() - startMs);
      this.#counters.shards += fromDead.size;
      this.#counters.readings += readings;
      this.#counters.lastMs = tookMs;
      this.#options.log.info({ shards: fromDead.size, readings, tookMs }, 'took over shards from a failed owner');
    });
  }

  /** How many messages went into the buffer; undefined when it was stopped before: then it is done at the next start. */
  async #untilHandedOver(shards: ReadonlySet<number>): Promise<number | undefined> {
    const { standBy, clock, log } = this.#options;
    const { signal } = this.#stopped;
    let count = 0;
    while (!signal.aborted) {
      try {
        await standBy.handOver(shards, async (message) => {
          if (this.#coverage(message) === 'covered') return;
          await this.#takeSurely(message);
          count++;
        });
        return count;
      } catch (error) {
        if (signal.aborted) return undefined;
        log.error({ code: codeOf(error), reason: messageOf(error) }, 'failed to replay the standby log');
        await delay(clock, RETRY_MS, signal);
      }
    }
    return undefined;
  }

  /**
   * Tries until there is room: to begin anew with the first message would take those again that have no number, and fill what room there is with
   * them. Rejects when it was stopped before.
   */
  async #takeSurely(message: MirroredMessage): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#stopped;
    for (;;) {
      try {
        await this.#takeKept(message);
        this.#isHandOverHeldUp = false;
        return;
      } catch (error) {
        if (signal.aborted) throw error;
        const why = { code: codeOf(error), reason: messageOf(error) };
        if (!this.#isHandOverHeldUp) log.error(why, 'standby log replay is blocked; retrying');
        this.#isHandOverHeldUp = true;
        await delay(clock, RETRY_MS, signal);
      }
    }
  }

  #takeKept({ shard, topic, payload, receivedMs }: MirroredMessage): Promise<void> {
    return this.#options.take(shardTopic(shard, topic), payload, receivedMs);
  }

  #coverage(message: MirroredMessage): ReturnType<typeof coverageOf> {
    const { meshClock, dedupIndex } = this.#options;
    const settledMs = (shard: number): number | undefined => this.#settledMs.get(shard)?.atMs;
    return coverageOf(message, meshClock.wallMs(), { dedupIndex, settledMs });
  }

  async #trim(): Promise<void> {
    try {
      await this.#options.standBy.trim((message) => this.#needsKeeping(message));
    } catch (error) {
      this.#options.log.error({ code: codeOf(error), reason: messageOf(error) }, 'standby log maintenance failed');
    }
  }

  async #needsKeeping(message: MirroredMessage): Promise<boolean> {
    if (!this.isKeptOnly(message.shard)) return this.#takingOver.has(message.shard);
    const coverage = this.#coverage(message);
    if (coverage === 'skipped') {
      await this.#takeKept(message);
      this.#counters.healed++;
      return false;
    }
    return coverage === 'open';
  }

  #publish(): void {
    const { buffer, meshClock } = this.#options;
    const { nextPosition, storedPosition } = buffer();
    const nowMs = meshClock.wallMs();
    this.#publisher.round(this.#settled.look(nextPosition, storedPosition, nowMs), nowMs);
  }

  #learn(shard: number, gateway: string): void {
    const bytes = this.#watermarks.of(shard).get(gateway);
    const watermark = bytes && decodeWatermark(bytes);
    if (watermark === undefined) {
      this.#counters.watermarksRefused++;
      return;
    }
    this.#options.dedupIndex.merge(shard, watermark.devices);
    if (this.#roles.entries[shard]?.owner !== gateway) return;
    this.#settledMs.set(shard, { owner: gateway, atMs: watermark.settledMs });
  }
}

/** Until there is a new map its shards are those of whoever stands by, or of any other. */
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
