import { LatticeError } from '../../core/errors/index.ts';
import {
  type Endpoints,
  loadSettings,
  type StoreEndpoint,
  siteEngines,
  storeTitle,
} from '../../core/local-mesh/index.ts';
import type { StoreConfig } from '../../core/store-client/index.ts';
import { isContext } from './contexts.ts';

export type StoreTask = 'backup' | 'compact' | 'check' | 'export' | 'import' | 'repair' | 'rollups' | 'retention';

const NO_REPAIR =
  "Gateways resend what it may have missed; `lattice store migrate` copies the embedded store's history";
const HOW: Record<'influx' | 'bucket' | 'victoriametrics', Partial<Record<StoreTask, string>>> = {
  influx: {
    backup: 'Use `influxd backup -portable FOLDER`',
    compact: 'It compacts its files by itself',
    check: 'Use `influx_inspect verify`',
    export: 'Use `influx_inspect export`',
  },
  bucket: {
    backup: "Use `influx backup` (InfluxDB 2), or copy InfluxDB 3's object store",
    compact: 'It manages its files by itself',
    check: 'Use `influxd inspect verify-tsm` (InfluxDB 2)',
    export: 'Use `influxd inspect export-lp` (InfluxDB 2) or `influxdb3 query`',
    import: 'Pipe `lattice store import FILE --dry-run` into `influx write` or `influxdb3 write`',
    repair: NO_REPAIR,
    rollups: 'Charts aggregate its raw readings; to downsample, use its tasks or plugins',
    retention: 'Set the retention of its bucket or database',
  },
  victoriametrics: {
    backup: 'Use `vmbackup`, or copy a snapshot from its /snapshot/create',
    compact: 'It merges its files by itself',
    check: 'It checks its files when it opens them',
    export: 'Use its /api/v1/export, or `vmctl`',
    import: 'Post the output of `lattice store import FILE --dry-run` to its /write?db=DATABASE',
    repair: NO_REPAIR,
    rollups: 'It aggregates raw readings at query time, for any range',
    retention: 'Set its -retentionPeriod flag',
  },
};

export function engineAdvice(store: StoreEndpoint, task: StoreTask): string {
  const engine = store.bucket === undefined ? store.driver : 'bucket';
  return `${(engine && engine !== 'line-protocol' && HOW[engine][task]) || 'Use its own tools'}.`;
}

export function externalStoreError(store: StoreEndpoint, task: StoreTask): LatticeError {
  return new LatticeError('STORE_EXTERNAL', `The site's store is ${storeTitle(store)}. ${engineAdvice(store, task)}`);
}

/** The external store with its credentials, which only the site's own machines have. Throws USAGE. */
export function externalTarget(dataDir: string, { store }: Pick<Endpoints, 'store'>): StoreConfig {
  const target = isContext(dataDir) ? undefined : siteEngines(loadSettings(dataDir)).store;
  if (target !== undefined) return target;
  const detail = `This needs the credentials of ${storeTitle(store)}; run it on one of the site's machines, with its --data folder.`;
  throw new LatticeError('USAGE', detail);
}
