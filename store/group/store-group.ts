import type { Logger } from 'pino';
import { LatticeError } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import {
  PLACED_BY,
  type Placement,
  partOf,
  type ScanPage,
  type ScanRequest,
} from '../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Engine, Loss, WriteOutcome, WriteRequest } from '../engine/index.ts';
import {
  executeStatement,
  type QueryContext,
  type Statement,
  type StatementResult,
  viewsIn,
} from '../influxql/index.ts';
import { scan, scanTargetOf } from '../scan/index.ts';
import { COMPLETENESS, type Completeness, sourcesByPart } from './completeness.ts';
import { GroupEngine } from './group-engine.ts';
import { heal } from './heal.ts';
import { HintedHandoff } from './hinted-handoff.ts';
import type { GroupChange, Member, Place, Schema } from './member.ts';
import { OwnMember } from './own-member.ts';
import { MemberOffline, RemoteMember } from './remote-member.ts';
import type { PartSources, SharedMeasurement } from './shared-measurement.ts';
import { type SharedSeries, shareSeries } from './shared-series.ts';
import { LineSplitter } from './split-lines.ts';
import { spreadWrite } from './spread-write.ts';

const BEHIND_VIEWS: string[] = [MEASUREMENTS.reading, MEASUREMENTS.consumption, MEASUREMENTS.sensors];

export interface StoreGroupOptions {
  /** In configuration order. */
  members: readonly Member[];
  placement: Placement;
  /** The tag whose value decides a series' partition. */
  placedBy: string;
  engine: Engine;
  completeness?: Pick<Completeness, 'witnesses'>;
  clock: Clock;
  log: Pick<Logger, 'info' | 'warn'>;
  /** Limit on the points that one statement may fetch from members. */
  gatherBytesMax: number;
}

export interface GroupSources {
  placedBy: string;
  /** For each partition (shard) of the series, the reachable stores in order of preference: the most complete replica comes first. */
  order: string[][];
  /** The mean number of reachable replicas. */
  copies: number;
  /** Describes the points that may be only on unreachable members. */
  lacks?: string | undefined;
}

const PROBE_INTERVAL_MS = 500;
const LISTS_MAX = 1_000;

/**
 * The coordinator for a store group. It runs a statement over the members' merged schemas, and they return partial aggregates or
 * raw points. If a member fails meanwhile, the statement is retried without it.
 */
export class StoreGroup {
  readonly #options: StoreGroupOptions;
  readonly #splitter: LineSplitter;
  /** Members marked down; skipped while other replicas suffice. */
  readonly #down = new Set<number>();
  readonly #missed = new HintedHandoff();
  readonly #closing = new AbortController();
  /** Series lists cached per measurement until a member's series change. */
  readonly #lists = new Map<string, { versions: string; shared: Promise<SharedSeries> }>();

  constructor(options: StoreGroupOptions) {
    this.#options = options;
    this.#splitter = new LineSplitter(options.placedBy);
  }

  get copies(): number {
    return this.#options.placement.copies;
  }

  get down(): string[] {
    return [...this.#down].map((at) => this.#member(at).name);
  }

  /**
   * Like executeStatement, over the whole group. Throws STORE_PARTS_AWAY if a partition has no reachable replica; with
   * `allowsParts`, the result's messages report the gap instead. Throws STORE_MEMBER_AWAY for a deletion while a member is down.
   */
  async execute(statement: Statement, context: QueryContext, allowsParts: boolean): Promise<StatementResult> {
    for (let attempt = 1; ; attempt++) {
      let gathered = 0;
      const hold = (bytes: number): void => {
        context.running.hold(context.query, bytes);
        gathered += bytes;
      };
      try {
        const schemas = await this.#schemas(allowsParts);
        const fault = this.#faultOf(schemas);
        if (fault !== undefined && !allowsParts) throw new LatticeError('STORE_PARTS_AWAY', fault);
        const engine = await this.#open((measurement) => isWanted(statement, measurement), schemas, hold);
        const result = await executeStatement(statement, { ...context, engine });
        if (fault === undefined) return result;
        return {
          ...result,
          messages: [...(result.messages ?? []), { level: 'warning', text: `partial result: ${fault}` }],
        };
      } catch (error) {
        if (!(error instanceof MemberOffline) || attempt > this.#options.members.length) throw error;
        this.#noteDown(error.member, error);
      } finally {
        hold(-gathered);
      }
    }
  }

  /**
   * Scans a page on the member from which an InfluxQL query would read the series. Undefined if the caller must fall back to InfluxQL, for
   * example because a member has failed.
   */
  async scan(request: ScanRequest): Promise<ScanPage | undefined> {
    const schemas = await this.#schemas(true);
    if (this.#faultOf(schemas) !== undefined) return undefined;
    const all = await this.#open((name) => name === MEASUREMENTS.reading, schemas).catch(() => undefined);
    const target = all && scanTargetOf(all, request);
    if (!target?.series) return all && scan(all, request);
    const holder = (target.measurement as SharedMeasurement).holderOf(target.series);
    return holder instanceof RemoteMember ? holder.scan(request) : holder && scan(this.#options.engine, request);
  }

  /** A view of all the group's data as one store. Throws STORE_PARTS_AWAY. */
  async everything(): Promise<Engine> {
    const schemas = await this.#schemas(false);
    const fault = this.#faultOf(schemas);
    if (fault !== undefined) throw new LatticeError('STORE_PARTS_AWAY', fault);
    return this.#open(() => true, schemas);
  }

  /** Reports which members each partition can be read from. Throws STORE_PARTS_AWAY if a partition has no reachable replica. */
  async sources(): Promise<GroupSources> {
    const [{ members, placement, placedBy }, schemas] = [this.#options, await this.#schemas(false)];
    const fault = this.#faultOf(schemas);
    if (fault !== undefined) throw new LatticeError('STORE_PARTS_AWAY', fault);
    const isBehind = (at: number) => [...schemas.values()].some(({ behind }) => behind.includes(this.#member(at).name));
    const whole = [...schemas].flatMap(([at, one]) =>
      isBehind(at) || one.completeness === COMPLETENESS.new ? [] : at,
    );
    const down = members.filter((_, at) => !schemas.has(at)).map(({ name }) => name);
    const isLacking = down.length > 0 && placement.partsWithout(new Set(whole)).length > 0;
    return {
      placedBy,
      order: sourcesByPart(placement, schemas, isBehind).map(({ order }) => order.map((at) => this.#member(at).name)),
      copies: (placement.copies * schemas.size) / members.length,
      lacks: isLacking ? `any readings that are only on ${down.join(', ')}, which did not respond` : undefined,
    };
  }

  /** Resolves once every point is on at least one owner. The other owners get it now, or before they are next queried. */
  write(request: WriteRequest): Promise<WriteOutcome> {
    const { members, placement, clock } = this.#options;
    return spreadWrite(request, {
      members,
      placement,
      splitter: this.#splitter,
      wallMs: clock.wallMs(),
      isDown: (member) => this.#down.has(member),
      onDown: (error) => this.#noteDown(error.member, error),
      onMissed: (member, missed) => {
        this.#missed.keep(member, missed);
        // Marks the member down again, in case it was marked up during the write, so that the missed write is delivered.
        this.#markDown(member);
      },
    });
  }

  /** The member from which a query would read a device now; undefined if there are several, or none. */
  async memberFor(device: string | undefined): Promise<string | undefined> {
    const [{ placement, placedBy }, schemas] = [this.#options, await this.#schemas(true)];
    if (placedBy !== PLACED_BY || this.#faultOf(schemas) !== undefined) return undefined;
    const behind = new Set([...schemas.values()].flatMap((schema) => schema.behind));
    const sources = sourcesByPart(placement, schemas, (at) => behind.has(this.#member(at).name));
    const { order, isUnited } = sources[partOf('', device)] as PartSources;
    return isUnited ? undefined : this.#member(order[0] as number).name;
  }

  /** Fetches this store's lost points from the other members. Resolves true if they had all of them. */
  async heal(loss: Loss): Promise<boolean> {
    const { members, placement, placedBy, engine } = this.#options;
    const own = members.findIndex((member) => member instanceof OwnMember);
    const pause = async (): Promise<void> => {
      await new Promise((resolve) => setImmediate(resolve));
      this.#closing.signal.throwIfAborted();
    };
    // Requests schemas directly, since #ask would mark a member that is still starting as down.
    const answers = await Promise.allSettled(members.map((member) => member.schema(true)));
    const schemas = new Map(
      answers.flatMap((one, at) => (one.status === 'fulfilled' ? [[at, one.value] as const] : [])),
    );
    const witnesses = await this.#options.completeness?.witnesses();
    return heal(loss, { members, witnesses, own, schemas, placement, placedBy, engine, pause });
  }

  close(): void {
    this.#closing.abort();
    for (const member of this.#options.members) member.close();
  }

  #member(at: number): Member {
    return this.#options.members[at] as Member;
  }

  /** The reachable members' schemas, by index. If a partition has no replica among them, waits longer for the rest. */
  async #schemas(allowsParts: boolean): Promise<ReadonlyMap<number, Schema>> {
    const { members, placement } = this.#options;
    const places = [...members.keys()];
    const found = await this.#ask(places.filter((at) => !this.#down.has(at)));
    if (allowsParts || placement.partsWithout(new Set(found.keys())).length === 0) return found;
    const late = await this.#ask(
      places.filter((at) => !found.has(at)),
      true,
    );
    return new Map([...found, ...late].sort(([a], [b]) => a - b));
  }

  async #ask(places: readonly number[], allowsSlow = false): Promise<Map<number, Schema>> {
    const answers = await Promise.all(
      places.map(async (at): Promise<[number, Schema][]> => {
        try {
          return [[at, await this.#member(at).schema(allowsSlow)]];
        } catch (error) {
          if (!(error instanceof MemberOffline)) throw error;
          this.#noteDown(error.member, error);
          return [];
        }
      }),
    );
    return new Map(answers.flat());
  }

  /** Why a result would be incomplete, or undefined. */
  #faultOf(schemas: ReadonlyMap<number, Schema>): string | undefined {
    const { members, placement } = this.#options;
    const missing = placement.partsWithout(new Set(schemas.keys()));
    if (missing.length === 0) return undefined;
    const down = members.filter((_, at) => !schemas.has(at)).map(({ name }) => name);
    return `${down.join(', ')} did not respond; ${missing.length} of the 64 shards have no available replica`;
  }

  /** `isRead` selects the measurements whose series are loaded. `onHold` receives the size of fetched points. */
  async #open(
    isRead: (measurement: string) => boolean,
    schemas: ReadonlyMap<number, Schema>,
    onHold?: (bytes: number) => void,
  ): Promise<GroupEngine> {
    const { members, placement, engine, gatherBytesMax } = this.#options;
    let held = 0;
    const behind = new Set([...schemas.values()].flatMap((schema) => schema.behind));
    const sources = sourcesByPart(placement, schemas, (at) => behind.has(this.#member(at).name));
    const reading = {
      members,
      bytesMax: gatherBytesMax,
      sourcesOf: (part: number) => sources[part] as PartSources,
      hold(bytes: number) {
        onHold?.(bytes);
        held += bytes;
        if (held <= gatherBytesMax) return;
        const fault = `the query gathers more than limits.gatherBytesMax = ${gatherBytesMax} bytes`;
        throw new LatticeError('QUERY_LIMIT', fault);
      },
    };
    const fanOut = {
      change: (change: GroupChange) => this.#change(change),
      write: (request: WriteRequest) => this.write(request),
    };
    const all = new GroupEngine(engine, schemas, reading, fanOut);
    await Promise.all(
      all.measurements.map(async ({ place, shared, versions }) => {
        if (isRead(place.measurement)) shared.takeSeries(await this.#seriesOf(place, versions));
      }),
    );
    return all;
  }

  #seriesOf(place: Place, versions: ReadonlyMap<number, string>): Promise<SharedSeries> {
    const key = JSON.stringify([place.database, place.policy, place.measurement]);
    const wanted = JSON.stringify([...versions]);
    const known = this.#lists.get(key);
    if (known?.versions === wanted) return known.shared;
    const lists = [...versions.keys()].map(async (at) => [at, await this.#member(at).series(place)] as const);
    const shared = Promise.all(lists).then((found) => shareSeries(new Map(found), this.#options.placedBy));
    const entry = { versions: wanted, shared };
    // Reinserted to keep the map in LRU order.
    this.#lists.delete(key);
    this.#lists.set(key, entry);
    const [oldest] = this.#lists.keys();
    if (this.#lists.size > LISTS_MAX && oldest !== undefined) this.#lists.delete(oldest);
    shared.catch(() => {
      if (this.#lists.get(key) === entry) this.#lists.delete(key);
    });
    return shared;
  }

  /** Creations apply to the reachable members and spread by repair. Deletions need every member. */
  async #change(change: GroupChange): Promise<void> {
    const { members } = this.#options;
    const removes = change.type.startsWith('drop') || change.type === 'deleteRange';
    if (removes && this.#down.size > 0) {
      throw new LatticeError('STORE_MEMBER_AWAY', `${this.down.join(', ')} did not respond; nothing was deleted.`);
    }
    await Promise.all(members.filter((_, at) => !this.#down.has(at)).map((member) => member.change(change)));
  }

  #noteDown(name: string, error: unknown): void {
    const at = this.#options.members.findIndex((member) => member.name === name);
    if (at < 0 || this.#down.has(at)) return;
    this.#options.log.warn({ member: name, err: error }, 'store cluster member unreachable');
    this.#markDown(at);
  }

  /** Marks a member down until it responds and has received its missed writes. */
  #markDown(at: number): void {
    if (this.#down.has(at)) return;
    this.#down.add(at);
    void this.#awaitReturn(at);
  }

  /** Polls a down member until it responds and has received its missed writes, then marks it up. Never rejects. */
  async #awaitReturn(at: number): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#closing;
    const member = this.#member(at);
    while (!signal.aborted) {
      await delay(clock, PROBE_INTERVAL_MS, signal);
      const isBack = await member
        .schema()
        .then(() => this.#missed.deliver(at, member))
        .then(
          () => true,
          () => false,
        );
      // Keeps polling if the member has missed another write meanwhile.
      if (!isBack || this.#missed.has(at)) continue;
      this.#down.delete(at);
      log.info({ member: member.name, dropped: this.#missed.dropped }, 'store cluster member reachable again');
      return;
    }
  }
}

type Select = Extract<Statement, { type: 'select' }>;

type Source = Select['sources'][number];

/** Whether a statement may need a measurement's series. Matches by name only, ignoring database and policy. */
function isWanted(statement: Statement, measurement: string): boolean {
  if (statement.type === 'dropMeasurement') return statement.name === measurement;
  if (!('sources' in statement)) return false;
  if (BEHIND_VIEWS.includes(measurement) && viewsIn(statement).length > 0) return true;
  // SHOW and DELETE without FROM cover every measurement.
  return statement.sources.length === 0 || statement.sources.some((source) => names(source, measurement));
}

function names(source: Source, measurement: string): boolean {
  if (source.type === 'subquery') return source.statement.sources.some((inner) => names(inner, measurement));
  return typeof source.match === 'string' ? source.match === measurement : source.match.test(measurement);
}
