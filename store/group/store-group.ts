import type { Logger } from 'pino';
import { LatticeError } from '../../core/errors/index.ts';
import type { Placement } from '../../core/store-client/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import type { Engine, Loss, WriteOutcome, WriteRequest } from '../engine/index.ts';
import { executeStatement, type QueryContext, type Statement, type StatementResult } from '../influxql/index.ts';
import { sourcesByPart } from './completeness.ts';
import { GroupEngine } from './group-engine.ts';
import { heal } from './heal.ts';
import type { GroupChange, Member, Place, Schema } from './member.ts';
import { MissedWrites } from './missed-writes.ts';
import { OwnMember } from './own-member.ts';
import { MemberOffline } from './remote-member.ts';
import type { PartSources } from './shared-measurement.ts';
import { type SharedSeries, shareSeries } from './shared-series.ts';
import { isWanted } from './sources.ts';
import { LineSplitter } from './split-lines.ts';
import { spreadWrite } from './spread-write.ts';

export interface StoreGroupOptions {
  /** By their places in the configuration. */
  members: readonly Member[];
  placement: Placement;
  /** The tag that says where a point belongs. */
  placedBy: string;
  /** Of the store that this process is. */
  engine: Engine;
  clock: Clock;
  log: Pick<Logger, 'info' | 'warn'>;
  /** Points that one statement may bring here, bytes. */
  gatherBytesMax: number;
}

/** How often a member that did not answer is asked whether it is back. */
const LOOK_INTERVAL_MS = 500;
const LISTS_MAX = 1_000;

/**
 * Stores that share the data, as the one sees them that was asked. A statement runs here, over what all of them have together: they tell
 * what there is, then each computes what can be computed apart, or hands over the points. When one dies meanwhile, the statement is run
 * again without it.
 */
export class StoreGroup {
  readonly #options: StoreGroupOptions;
  readonly #splitter: LineSplitter;
  /** Passed over while others can do without them. */
  readonly #away = new Set<number>();
  readonly #missed = new MissedWrites();
  readonly #closing = new AbortController();
  /** By place; kept until the series of a member change. */
  readonly #lists = new Map<string, { versions: string; shared: Promise<SharedSeries> }>();

  constructor(options: StoreGroupOptions) {
    this.#options = options;
    this.#splitter = new LineSplitter(options.placedBy);
  }

  /** Names of the members that did not answer when they were last asked. */
  get away(): string[] {
    return [...this.#away].map((at) => this.#member(at).name);
  }

  /**
   * As executeStatement, over the data of the group. Throws STORE_PARTS_AWAY when no store has some part of it, unless `allowsParts`: then the
   * result says in its messages what is missing. Throws STORE_MEMBER_AWAY when something is to be deleted and a store is away.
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
        this.#noteAway(error.member, error);
      } finally {
        hold(-gathered);
      }
    }
  }

  /** The data of the group as one store's, to be read as a whole. Throws STORE_PARTS_AWAY. */
  async everything(): Promise<Engine> {
    const schemas = await this.#schemas(false);
    const fault = this.#faultOf(schemas);
    if (fault !== undefined) throw new LatticeError('STORE_PARTS_AWAY', fault);
    return this.#open(() => true, schemas);
  }

  /**
   * Stores lines where they belong. Resolves when of each point one owner has it; the others get it now too, or before they are asked again.
   */
  write(request: WriteRequest): Promise<WriteOutcome> {
    const { members, placement, clock } = this.#options;
    return spreadWrite(request, {
      members,
      placement,
      splitter: this.#splitter,
      wallMs: clock.wallMs(),
      isAway: (member) => this.#away.has(member),
      onAway: (error) => this.#noteAway(error.member, error),
      onMissed: (member, missed) => {
        this.#missed.keep(member, missed);
        // It may have come back while the others wrote.
        this.#passOver(member);
      },
    });
  }

  /** Fetches what this store has lost from the others. Resolves with whether they had all of it. */
  async heal(loss: Loss): Promise<boolean> {
    const { members, placement, placedBy, engine } = this.#options;
    const own = members.findIndex((member) => member instanceof OwnMember);
    const pause = async (): Promise<void> => {
      await new Promise((resolve) => setImmediate(resolve));
      this.#closing.signal.throwIfAborted();
    };
    // Not by #ask: a member that is still starting would be passed over by queries.
    const answers = await Promise.allSettled(members.map((member) => member.schema(true)));
    const schemas = new Map(
      answers.flatMap((one, at) => (one.status === 'fulfilled' ? [[at, one.value] as const] : [])),
    );
    return heal(loss, { members, own, schemas, placement, placedBy, engine, pause });
  }

  close(): void {
    this.#closing.abort();
    for (const member of this.#options.members) member.close();
  }

  #member(at: number): Member {
    return this.#options.members[at] as Member;
  }

  /** What each member that answers has, in order of their places. Where nobody else has some part, the others are waited for. */
  async #schemas(allowsParts: boolean): Promise<ReadonlyMap<number, Schema>> {
    const { members, placement } = this.#options;
    const places = [...members.keys()];
    const found = await this.#ask(places.filter((at) => !this.#away.has(at)));
    if (allowsParts || placement.partsWithout(new Set(found.keys())).length === 0) return found;
    const late = await this.#ask(
      places.filter((at) => !found.has(at)),
      true,
    );
    return new Map([...found, ...late].sort(([a], [b]) => a - b));
  }

  async #ask(places: readonly number[], isPatient = false): Promise<Map<number, Schema>> {
    const answers = await Promise.all(
      places.map(async (at): Promise<[number, Schema][]> => {
        try {
          return [[at, await this.#member(at).schema(isPatient)]];
        } catch (error) {
          if (!(error instanceof MemberOffline)) throw error;
          this.#noteAway(error.member, error);
          return [];
        }
      }),
    );
    return new Map(answers.flat());
  }

  /** Why an answer would not be whole; undefined when it would. */
  #faultOf(schemas: ReadonlyMap<number, Schema>): string | undefined {
    const { members, placement } = this.#options;
    const missing = placement.partsWithout(new Set(schemas.keys()));
    if (missing.length === 0) return undefined;
    const away = members.filter((_, at) => !schemas.has(at)).map(({ name }) => name);
    return `${away.join(', ')} did not respond; ${missing.length} of the 64 shards have no available replica`;
  }

  /** `isRead`: whether the series of a measurement will be asked for. `onHold` is told of the points that are gathered. */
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
    const spreading = {
      change: (change: GroupChange) => this.#change(change),
      write: (request: WriteRequest) => this.write(request),
    };
    const all = new GroupEngine(engine, schemas, reading, spreading);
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
    // Put last: the first of the map is what was asked for longest ago.
    this.#lists.delete(key);
    this.#lists.set(key, entry);
    const [oldest] = this.#lists.keys();
    if (this.#lists.size > LISTS_MAX && oldest !== undefined) this.#lists.delete(oldest);
    shared.catch(() => {
      if (this.#lists.get(key) === entry) this.#lists.delete(key);
    });
    return shared;
  }

  /** What is made is made where it can be, and the others get it by repair; what is removed has to be removed everywhere. */
  async #change(change: GroupChange): Promise<void> {
    const { members } = this.#options;
    const removes = change.type.startsWith('drop') || change.type === 'deleteRange';
    if (removes && this.#away.size > 0) {
      throw new LatticeError('STORE_MEMBER_AWAY', `${this.away.join(', ')} did not respond; nothing was deleted.`);
    }
    await Promise.all(members.filter((_, at) => !this.#away.has(at)).map((member) => member.change(change)));
  }

  #noteAway(name: string, error: unknown): void {
    const at = this.#options.members.findIndex((member) => member.name === name);
    if (at < 0 || this.#away.has(at)) return;
    this.#options.log.warn({ member: name, err: error }, 'store cluster member unreachable');
    this.#passOver(at);
  }

  /** Until it answers and has what it missed. */
  #passOver(at: number): void {
    if (this.#away.has(at)) return;
    this.#away.add(at);
    void this.#awaitReturn(at);
  }

  /** Never rejects. */
  async #awaitReturn(at: number): Promise<void> {
    const { clock, log } = this.#options;
    const { signal } = this.#closing;
    const member = this.#member(at);
    while (!signal.aborted) {
      await delay(clock, LOOK_INTERVAL_MS, signal);
      const isBack = await member
        .schema()
        .then(() => this.#missed.deliver(at, member))
        .then(
          () => true,
          () => false,
        );
      // It may have missed another one since.
      if (!isBack || this.#missed.has(at)) continue;
      this.#away.delete(at);
      log.info({ member: member.name, dropped: this.#missed.dropped }, 'store cluster member reachable again');
      return;
    }
  }
}
