import { systemClock as clock } from '../../../core/base/time/index.ts';
import {
  createReader,
  hasPolicies,
  MetricsQlReader,
  outputOf,
  rollupMeasurement,
  type StoreConfig,
} from '../../../core/clients/store-client/index.ts';
import { msOf } from '../../../core/history/index.ts';
import { MEASUREMENTS, type Point, ROLLUP_LEVELS, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { recomputeRollups } from '../../../gateway/jobs/rollups/index.ts';
import {
  createStore,
  measuredFields,
  readPolicies,
  repairSide,
  settlePolicy,
  VictoriaStore,
  type WriteResult,
} from '../../../gateway/outputs/index.ts';

/** A retention policy of the embedded store. */
interface SourcePolicy {
  name: string;
  isDefault: boolean;
  keepMs: number;
}

export interface Destination {
  /** Retention; Infinity if unlimited or unknown. */
  keepMs: number;
  /** Takes consecutive points of one series, with all those of a millisecond in one call. */
  copy(points: Point[]): Promise<Copied>;
}

interface Copied {
  /** How many points the store already had. */
  present: number;
  /** A reason for each rejected point. */
  rejected: string[];
  /** How many text values were omitted. */
  texts: number;
}

export interface MigrationTarget {
  /** Opens the destination for a retention policy's points; undefined if the engine has no equivalent of the policy. */
  open(policy: SourcePolicy): Promise<Destination | undefined>;
  /** Rolls up the readings of a span, where the engine has rollups. */
  rollUp(fromMs: number, toMs: number): Promise<void>;
  close(): Promise<void>;
}

/**
 * Creates the writer for a migration's destination store. It calls `awaitEdits` before each query that recomputes rollups, because rollups
 * computed during a deletion or rename could write back the data that is being removed.
 */
export function migrationTarget(config: StoreConfig, awaitEdits: () => Promise<void>): MigrationTarget {
  return hasPolicies(config) ? withPolicies(config, awaitEdits) : withoutPolicies(config);
}

/** InfluxDB 1.x holds everything as the embedded store does, and overwrites a repeated point. */
function withPolicies(config: StoreConfig, awaitEdits: () => Promise<void>): MigrationTarget {
  const { database } = config;
  const [store, side] = [createStore(config, { clock }), repairSide(config, { clock })!];
  const { signal } = new AbortController();
  const policies = () => readPolicies(store, database, signal);
  return {
    async open({ name, isDefault, keepMs }) {
      // Ignores a failure: a write-only user cannot create the database, but can still migrate into it.
      await store.ensureDatabase().catch(() => {});
      const found = (await policies()).find((policy) => (isDefault ? policy.isDefault : policy.name === name));
      if (found === undefined) await settlePolicy(store, { database, name, keepMs }, [], signal);
      return {
        keepMs: found?.keepMs ?? keepMs,
        copy: async (points) => allWritten(await side.writeTo(points, { signal, policy: found?.name ?? name })),
      };
    },
    async rollUp(fromMs, toMs) {
      const known = await policies();
      if (!ROLLUP_LEVELS.every((level) => known.some(({ name }) => name === level))) return;
      const query = (text: string) => awaitEdits().then(() => store.query(text));
      await recomputeRollups({ query, writeTo: side.writeTo.bind(side) }, [fromMs, toMs]);
    },
    close: async () => void (await Promise.all([store.close(), side.close()])),
  };
}

/** The target for engines without retention policies, which get each rollup level as a separate measurement. */
function withoutPolicies(config: StoreConfig): MigrationTarget {
  const store = createStore(config, { clock });
  const reader = outputOf(config).language && createReader(config, { clock });
  return {
    async open({ name, isDefault }) {
      const level = ROLLUP_LEVELS.find((each) => each === name);
      if (!isDefault && level === undefined) return undefined;
      const nameOf = ({ measurement }: Point): string =>
        level && !isDefault && measurement !== MEASUREMENTS.alertLog ? rollupMeasurement(level) : measurement;
      return {
        keepMs: (await reader?.retentionMs()) ?? Number.POSITIVE_INFINITY,
        async copy(points) {
          const named = points.map((point) => ({ ...point, measurement: nameOf(point) }));
          if (reader instanceof MetricsQlReader && store instanceof VictoriaStore)
            return copyToVictoria(named, store, reader);
          return allWritten(await store.write(named));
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

function allWritten({ rejected }: WriteResult): Copied {
  return { present: 0, rejected: rejected.map(({ reason }) => reason), texts: 0 };
}

/** VictoriaMetrics may keep a repeated point twice, so only missing ones are written. Each stored sample accounts for one point. */
async function copyToVictoria(given: Point[], store: VictoriaStore, reader: MetricsQlReader): Promise<Copied> {
  const all = given.map(withQualityCode);
  const unfit = new Map((await store.screen(all)).map(({ index, reason }) => [index, reason]));
  const points = all.filter((_point, index) => !unfit.has(index));
  const [first, last] = [points[0], points.at(-1)];
  if (first === undefined || last === undefined) return { present: 0, rejected: [...unfit.values()], texts: 0 };
  const fields = [...new Set(points.flatMap(measuredFields))];
  const samples = await reader.samples({ ...first, fields }, msOf(first), msOf(last));
  const unmatched = Map.groupBy(samples, ({ field, timeMs }) => `${timeMs} ${field}`);
  const missing = points.filter(
    (point) =>
      !measuredFields(point)
        .map((field) => unmatched.get(`${msOf(point)} ${field}`)?.pop())
        .some(Boolean),
  );
  const { rejected } = allWritten(await store.write(missing));
  return {
    present: points.length - missing.length,
    rejected: [...unfit.values(), ...rejected],
    texts: missing.flatMap((point) => Object.entries(point.fields)).filter(isDeviceText).length,
  };
}

const isDeviceText = ([name, value]: [string, unknown]): boolean =>
  typeof value === 'string' && name !== 'tq' && name !== 'boot';

/** Adds the numeric time quality that gateways write to VictoriaMetrics, where readings are counted by this field. */
function withQualityCode(point: Point): Point {
  const code = (TIME_QUALITIES as readonly unknown[]).indexOf(point.fields['tq']) + 1;
  return code === 0 ? point : { ...point, fields: { ...point.fields, tq: code } };
}
