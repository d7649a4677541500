import { codeOf } from '../../core/errors/index.ts';
import type { FencingToken, Point } from '../../core/protocol/index.ts';
import type { StoreConfig, StoreDeps, StoreGroupConfig } from '../../core/store-client/index.ts';
import { EmbeddedStoreClient } from './embedded-client/index.ts';
import type {
  FencedStore,
  FencedWriteOptions,
  QuerySeries,
  Rewrites,
  StoreUsage,
  TimeSeriesStore,
  WriteResult,
} from './types.ts';

/**
 * The embedded stores of a group as one store: whichever answers is asked, and puts what is written where it belongs. Gateways copy
 * readings to each by itself; this is for questions, and for what the leader computes.
 */
export class GroupClient implements FencedStore {
  readonly name: string;
  readonly #members: readonly EmbeddedStoreClient[];
  readonly #names: readonly string[];
  /** The one that answered last. */
  #current = 0;

  constructor(config: StoreConfig, { members }: StoreGroupConfig, deps: StoreDeps) {
    this.name = `embedded ${members.map(({ name }) => name).join(', ')}/${config.database}`;
    this.#names = members.map(({ name }) => name);
    this.#members = members.map(({ url }) => new EmbeddedStoreClient({ ...config, url }, deps));
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return this.#any((member) => member.write(points, signal), signal);
  }

  writeFenced(fence: FencingToken, points: readonly Point[], options: FencedWriteOptions = {}): Promise<WriteResult> {
    return this.#any((member) => member.writeFenced(fence, points, options), options.signal);
  }

  query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]> {
    return this.#any((member) => member.query(statement, signal), signal);
  }

  /** Of all stores together that answer: what several of them have counts several times. */
  async usage(signal?: AbortSignal): Promise<StoreUsage> {
    const answers = await Promise.allSettled(this.#members.map((member) => member.usage(signal)));
    const all = answers.filter((answer) => answer.status === 'fulfilled').map(({ value }) => value);
    if (all.length === 0) throw (answers[0] as PromiseRejectedResult).reason;
    const sum = (of: (usage: StoreUsage) => number): number => all.reduce((total, one) => total + of(one), 0);
    return {
      series: sum(({ series }) => series),
      measurements: Math.max(...all.map(({ measurements }) => measurements)),
      bytes: sum(({ bytes }) => bytes),
      pointsWritten: sum(({ pointsWritten }) => pointsWritten),
    };
  }

  ping(signal?: AbortSignal): Promise<void> {
    return this.#any((member) => member.ping(signal), signal);
  }

  probe(signal?: AbortSignal): Promise<Rewrites> {
    return this.#any((member) => member.probe(signal), signal);
  }

  ensureDatabase(): Promise<void> {
    return this.#any((member) => member.ensureDatabase());
  }

  /** Tells them which of them, by place, lack readings: then the others are asked first. One that knows is enough. */
  noteBehind(places: readonly number[]): Promise<void> {
    const names = this.#names.filter((_, at) => places.includes(at));
    return this.#any((member) => member.noteBehind(names));
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.close()));
  }

  /** Each in turn, from the one that answered last; what a store says is final, and only one that is away is passed over. */
  async #any<T>(call: (member: EmbeddedStoreClient) => Promise<T>, signal?: AbortSignal): Promise<T> {
    const first = this.#current;
    let failure: unknown;
    for (let turn = 0; turn < this.#members.length; turn++) {
      const at = (first + turn) % this.#members.length;
      try {
        const result = await call(this.#members[at] as EmbeddedStoreClient);
        this.#current = at;
        return result;
      } catch (error) {
        const isAway = codeOf(error) === 'STORE_UNREACHABLE' || codeOf(error) === 'STORE_MISCONFIGURED';
        if (!isAway || signal?.aborted === true) throw error;
        failure = error;
      }
    }
    throw failure;
  }
}

/** The stores of a group one by one, for whoever knows where a point belongs: each takes what it is given, and tells of that alone. */
export function memberClients(config: StoreConfig, { members }: StoreGroupConfig, deps: StoreDeps): TimeSeriesStore[] {
  return members.map(({ name, url }) => new EmbeddedStoreClient({ ...config, url }, deps, name));
}
