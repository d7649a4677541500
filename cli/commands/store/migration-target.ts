import { type Point, ROLLUP_LEVELS, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import {
  createReader,
  hasPolicies,
  MetricsQlReader,
  rollupMeasurement,
  type StoreConfig,
} from '../../../core/store-client/index.ts';
import { systemClock as clock } from '../../../core/time/index.ts';
import { recomputeRollups } from '../../../gateway/jobs/rollups/index.ts';
import {
  createStore,
  readPolicies,
  repairSide,
  settlePolicy,
  type WriteResult,
} from '../../../gateway/outputs/index.ts';

/** A retention policy of the embedded store. */
export interface SourcePolicy {
  name: string;
  isDefault: boolean;
  keepMs: number;
}

/** Where the points of one policy go. */
export interface Destination {
  /** How long it keeps them; Infinity if for ever, or if the store does not say. */
  keepMs: number;
  /** Of consecutive points of one series, those that writing would not duplicate. */
  missing(points: Point[]): Promise<Point[]>;
  write(points: Point[]): Promise<WriteResult & { texts: number }>;
}

export interface MigrationTarget {
  /** Undefined if the engine has no place for the policy. */
  open(policy: SourcePolicy): Promise<Destination | undefined>;
  /** Rolls up the readings of a span, where the engine has rollups. */
  rollUp(fromMs: number, toMs: number): Promise<void>;
  close(): Promise<void>;
}

export const msOf = ({ timeNs }: Pick<Point, 'timeNs'>): number => Number(timeNs / 1_000_000n);

export function migrationTarget(config: StoreConfig): MigrationTarget {
  return hasPolicies(config) ? withPolicies(config) : withoutPolicies(config);
}

/** InfluxDB 1.x holds everything as the embedded store does, and overwrites a repeated point. */
function withPolicies(config: StoreConfig): MigrationTarget {
  const { database } = config;
  const [store, side] = [createStore(config, { clock }), repairSide(config, { clock })!];
  const { signal } = new AbortController();
  const policies = () => readPolicies(store, database, signal);
  return {
    async open({ name, isDefault, keepMs }) {
      // A user who may only write cannot create it, and needs no more.
      await store.ensureDatabase().catch(() => {});
      const found = (await policies()).find((policy) => (isDefault ? policy.isDefault : policy.name === name));
      if (found === undefined) await settlePolicy(store, { database, name, keepMs }, [], signal);
      return {
        keepMs: found?.keepMs ?? keepMs,
        missing: async (points) => points,
        write: async (points) => ({
          ...(await side.writeTo(points, { signal, policy: found?.name ?? name })),
          texts: 0,
        }),
      };
    },
    async rollUp(fromMs, toMs) {
      const known = await policies();
      if (!ROLLUP_LEVELS.every((level) => known.some(({ name }) => name === level))) return;
      await recomputeRollups({ query: (text) => store.query(text), writeTo: side.writeTo.bind(side) }, [fromMs, toMs]);
    },
    close: async () => void (await Promise.all([store.close(), side.close()])),
  };
}

/** The other engines get each level of rollups as a measurement. */
function withoutPolicies(config: StoreConfig): MigrationTarget {
  const store = createStore(config, { clock });
  const reader = config.driver === 'line-protocol' ? undefined : createReader(config, { clock });
  const victoria = reader instanceof MetricsQlReader ? reader : undefined;
  return {
    async open({ name, isDefault }) {
      const level = ROLLUP_LEVELS.find((each) => each === name);
      if (!isDefault && level === undefined) return undefined;
      const nameOf = ({ measurement }: Point): string => (level && !isDefault ? rollupMeasurement(level) : measurement);
      return {
        keepMs: (await reader?.retentionMs()) ?? Number.POSITIVE_INFINITY,
        // VictoriaMetrics keeps a repeated point twice.
        async missing(points) {
          const [first, last = first] = [points[0], points.at(-1)];
          if (victoria === undefined || first === undefined || last === undefined) return points;
          const fields = [...new Set(points.flatMap((point) => Object.keys(point.fields)))];
          const series = { measurement: nameOf(first), tags: first.tags, fields };
          const present = await victoria.timestamps(series, msOf(first), msOf(last));
          return points.filter((point) => !present.has(msOf(point)));
        },
        async write(points) {
          const named = points.map((point) => ({ ...point, measurement: nameOf(point) }));
          if (victoria === undefined) return { ...(await store.write(named)), texts: 0 };
          const texts = named.flatMap(({ fields }) => Object.entries(fields)).filter(isDeviceText).length;
          return { ...(await store.write(named.map(withQualityCode))), texts };
        },
      };
    },
    rollUp: async () => {},
    async close() {
      reader?.close();
      await store.close();
    },
  };
}

const isDeviceText = ([name, value]: [string, unknown]): boolean =>
  typeof value === 'string' && name !== 'tq' && name !== 'boot';

/** As gateways write it to VictoriaMetrics, which counts readings by this field. */
function withQualityCode(point: Point): Point {
  const code = (TIME_QUALITIES as readonly unknown[]).indexOf(point.fields['tq']) + 1;
  return code === 0 ? point : { ...point, fields: { ...point.fields, tq: code } };
}
