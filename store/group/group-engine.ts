import { LatticeError } from '../../core/base/errors/index.ts';
import { minus } from '../../core/base/time/index.ts';
import type {
  ChangesRequest,
  RollupOutcome,
  RollupRequest,
  WatchRequest,
  WatchResponse,
} from '../../core/clients/store-client/index.ts';
import type { EraseRequest, MoveStep, MoveStepRequest } from '../../core/history/index.ts';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import {
  type Database,
  DEFAULT_POLICY,
  type Engine,
  type EngineStats,
  type Maintenance,
  type PolicyChange,
  type RetentionPolicy,
  type Series,
  type StoreDamage,
  type WriteOutcome,
  type WriteRequest,
} from '../engine/index.ts';
import { mergeFields } from './fields.ts';
import type { GroupChange, Place, PolicySchema, Schema } from './member.ts';
import { type Reading, SharedMeasurement } from './shared-measurement.ts';

export interface FanOut {
  change(change: GroupChange): Promise<void>;
  write(request: WriteRequest): Promise<WriteOutcome>;
}

/** Presents a group's data as one store, for one statement. File operations and counters apply only to the local store. */
export class GroupEngine implements Engine {
  readonly #own: Engine;
  readonly #fanOut: FanOut;
  readonly #databases: ReadonlyMap<string, Database>;
  /** Every measurement, with each member's series list version. */
  readonly measurements: { place: Place; shared: SharedMeasurement; versions: ReadonlyMap<number, string> }[] = [];

  /** `schemas` is keyed by member index. */
  constructor(own: Engine, schemas: ReadonlyMap<number, Schema>, reading: Reading, fanOut: FanOut) {
    this.#own = own;
    this.#fanOut = fanOut;
    const databases = grouped(schemas, ({ databases }) => databases);
    this.#databases = new Map(
      [...databases].map(([name, members]) => {
        const policies = [...grouped(members, (database) => database.policies)].map(([policy, found]) => {
          return this.#policy({ database: name, policy }, found, reading);
        });
        return [name, databaseOf(name, policies)];
      }),
    );
  }

  get damage(): StoreDamage {
    return this.#own.damage;
  }

  databases(): Database[] {
    return [...this.#databases.values()].sort((a, b) => compareBytes(a.name, b.name));
  }

  database(name: string): Database | undefined {
    return this.#databases.get(name);
  }

  createDatabase(name: string): Promise<void> {
    return this.#fanOut.change({ type: 'createDatabase', name });
  }

  dropDatabase(name: string): Promise<void> {
    return this.#fanOut.change({ type: 'dropDatabase', name });
  }

  createPolicy(database: string, name: string, change: PolicyChange): Promise<void> {
    return this.#fanOut.change({ type: 'createPolicy', database, name, ...change });
  }

  alterPolicy(database: string, name: string, change: PolicyChange): Promise<void> {
    return this.#fanOut.change({ type: 'alterPolicy', database, name, ...change });
  }

  dropPolicy(database: string, name: string): Promise<void> {
    return this.#fanOut.change({ type: 'dropPolicy', database, name });
  }

  dropMeasurement(database: string, name: string): Promise<void> {
    return this.#fanOut.change({ type: 'dropMeasurement', database, name });
  }

  dropSeries(database: string, measurement: string, series: readonly Pick<Series, 'key'>[]): Promise<void> {
    return this.#fanOut.change({ type: 'dropSeries', database, measurement, keys: series.map(({ key }) => key) });
  }

  deleteRange(
    database: string,
    measurement: string,
    series: readonly Pick<Series, 'key'>[],
    fromNs: bigint,
    toNs: bigint,
  ): Promise<void> {
    const keys = series.map(({ key }) => key);
    return this.#fanOut.change({ type: 'deleteRange', database, measurement, keys, fromNs, toNs });
  }

  write(request: WriteRequest): Promise<WriteOutcome> {
    return this.#fanOut.write(request);
  }

  get days(): Engine['days'] {
    return this.#own.days;
  }

  get snapshot(): Engine['snapshot'] {
    return this.#own.snapshot;
  }

  get space(): Engine['space'] {
    return this.#own.space;
  }

  erase(request: EraseRequest): Promise<number | undefined> {
    return this.#own.erase(request);
  }

  move(request: MoveStepRequest): Promise<MoveStep> {
    return this.#own.move(request);
  }

  expire(): Promise<number> {
    return this.#own.expire();
  }

  rollUp(request: RollupRequest): Promise<RollupOutcome> {
    return this.#own.rollUp(request);
  }

  watch(request: WatchRequest): Promise<WatchResponse> {
    return this.#own.watch(request);
  }

  changes(request: ChangesRequest): ReturnType<Engine['changes']> {
    return this.#own.changes(request);
  }

  compact(): Promise<Maintenance> {
    return this.#own.compact();
  }

  check(): Promise<Maintenance> {
    return this.#own.check();
  }

  backup(directory: string, keepBytes?: number): Promise<Maintenance> {
    return this.#own.backup(directory, keepBytes);
  }

  stats(): EngineStats {
    return this.#own.stats();
  }

  close(): Promise<void> {
    return Promise.reject(new LatticeError('INTERNAL', 'A cluster view cannot be closed.'));
  }

  #policy(
    place: Omit<Place, 'measurement'>,
    members: ReadonlyMap<number, PolicySchema>,
    reading: Reading,
  ): RetentionPolicy {
    const [first] = members.values() as Iterable<PolicySchema> as [PolicySchema];
    const found = [...grouped(members, ({ measurements }) => measurements)].map(([measurement, schemas]) => {
      const whole = { ...place, measurement };
      const shared = new SharedMeasurement(whole, mergeFields(schemas), reading);
      shared.matched = Array.from(schemas.values(), ({ matched }) => matched).reduce((a, b) => minus(a, minus(a, b)));
      const versions = new Map([...schemas].map(([member, { version }]) => [member, version]));
      this.measurements.push({ place: whole, shared, versions });
      return shared;
    });
    const byName = new Map(found.map((one) => [one.name, one]));
    return {
      name: place.policy,
      durationNs: first.durationNs,
      isDefault: first.isDefault,
      measurement: (name) => byName.get(name),
      measurements: () => found.toSorted((a, b) => compareBytes(a.name, b.name)),
    };
  }
}

function databaseOf(name: string, policies: readonly RetentionPolicy[]): Database {
  return {
    name,
    policies,
    policy: (wanted) => policies.find((policy) => policy.name === wanted),
    get defaultPolicy() {
      const defaults = policies.filter(({ isDefault }) => isDefault);
      // Prefers another default policy to the initial one, which a newly added store may still have as its default.
      return defaults.find((policy) => policy.name !== DEFAULT_POLICY) ?? defaults[0];
    },
  };
}

/** Groups the members' children by name, then by member. */
function grouped<T, C extends { name: string }>(
  members: ReadonlyMap<number, T>,
  childrenOf: (one: T) => readonly C[],
): Map<string, Map<number, C>> {
  const found = new Map<string, Map<number, C>>();
  for (const [member, one] of members) {
    for (const child of childrenOf(one)) {
      const known = found.get(child.name) ?? new Map<number, C>();
      found.set(child.name, known.set(member, child));
    }
  }
  return found;
}
