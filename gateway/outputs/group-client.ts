import { codeOf } from '../../core/base/errors/index.ts';
import type { StoreConfig, StoreDeps, StoreGroupConfig } from '../../core/clients/store-client/index.ts';
import type { FencingToken, Point } from '../../core/protocol/index.ts';
import { EmbeddedStoreClient } from './embedded-client/store.ts';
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
 * A failover client for a group of embedded stores, any of which routes a request. Used for queries and the leader's writes;
 * readings are copied to each member directly.
 */
export class GroupClient implements FencedStore {
  readonly name: string;
  readonly #members: readonly EmbeddedStoreClient[];
  readonly #names: readonly string[];
  /** Index of the member that responded last. */
  #current = 0;

  constructor(config: StoreConfig, { members }: StoreGroupConfig, deps: StoreDeps) {
    this.name = `embedded ${members.map(({ name }) => name).join(', ')}/${config.database}`;
    this.#names = members.map(({ name }) => name);
    this.#members = members.map(({ url }) => new EmbeddedStoreClient({ ...config, url }, deps));
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return this.#any((member) => member.write(points, signal), signal);
  }

  writeFenced(
    fence: FencingToken | undefined,
    points: readonly Point[],
    options: FencedWriteOptions = {},
  ): Promise<WriteResult> {
    return this.#any((member) => member.writeFenced(fence, points, options), options.signal);
  }

  query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]> {
    return this.#any((member) => member.query(statement, signal), signal);
  }

  /** Summed over the reachable stores, so replicas count several times. */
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

  /** Reports the indexes of the members that lack readings, so that queries prefer the others. Notifying one member is enough. */
  noteBehind(places: readonly number[]): Promise<void> {
    const names = this.#names.filter((_, at) => places.includes(at));
    return this.#any((member) => member.noteBehind(names));
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.close()));
  }

  /**
   * Tries each member, starting with the last to respond. Only an unreachable or misconfigured member is skipped; other errors
   * are final.
   */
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

/** A client for each member, which reads and writes only that member's own data. */
export function memberClients(config: StoreConfig, { members }: StoreGroupConfig, deps: StoreDeps): TimeSeriesStore[] {
  return members.map(({ name, url }) => new EmbeddedStoreClient({ ...config, url }, deps, name));
}
