import { parsePostgresUrl } from './postgres-url.ts';

export type StoreTask = 'backup' | 'compact' | 'check' | 'export' | 'import' | 'repair' | 'rollups' | 'retention';

/** What an output can do. Other files ask `outputOf` instead of comparing a driver's name. */
export interface OutputDescriptor {
  title: string;
  /** For an output that is not reached by HTTP: its URL schemes, which imply the driver, and a parser that returns text for a bad URL. */
  url?: { scheme: RegExp; parse: (url: string) => object | string };
  /** Why it cannot be a site's main store. */
  onlyCopy?: string;
  /** Lattice's own store: it accepts the site's accounts, and the `store` commands maintain its files. */
  isEmbedded?: true;
  /** The language in which Lattice queries it; absent if it is write-only. */
  language?: 'influxql' | 'metricsql';
  /** Lattice keeps its rollups and retention in retention policies, and can import into it, repair it and move its history. */
  hasRollups?: true;
  /** It acknowledges a write before that is durable or visible to queries. */
  acksFromMemory?: true;
  /** It keeps one reading of a device for each millisecond. */
  mergesBursts?: true;
  /** What `data delete` can select. An output that cannot delete has `noEdits` instead. */
  deletes?: 'values' | 'readings';
  /** Completes "Lattice cannot delete readings in …". */
  noEdits?: string;
  /** Set if edits go through the driver's `editor`. Completes "The copy follows …". */
  editsItself?: string;
  /** How to do the tasks that Lattice leaves to the engine. */
  advice?: Partial<Record<StoreTask, string>>;
  /** The descriptor that applies instead when `bucket` is set. */
  withBucket?: OutputDescriptor;
}

const NO_REPAIR =
  "Gateways resend what it may have missed; `lattice store migrate` copies the embedded store's history";

const OUTPUTS = {
  embedded: {
    title: 'the embedded store',
    isEmbedded: true,
    language: 'influxql',
    hasRollups: true,
    deletes: 'values',
  },
  influx: {
    title: 'InfluxDB',
    language: 'influxql',
    hasRollups: true,
    deletes: 'readings',
    advice: {
      backup: 'Use `influxd backup -portable FOLDER`',
      compact: 'It compacts its files by itself',
      check: 'Use `influx_inspect verify`',
      export: 'Use `influx_inspect export`',
    },
    withBucket: {
      title: 'InfluxDB',
      language: 'influxql',
      noEdits: 'InfluxDB 2 or 3; InfluxDB 2 has `influx delete`',
      advice: {
        backup: "Use `influx backup` (InfluxDB 2), or copy InfluxDB 3's object store",
        compact: 'It manages its files by itself',
        check: 'Use `influxd inspect verify-tsm` (InfluxDB 2)',
        export: 'Use `influxd inspect export-lp` (InfluxDB 2) or `influxdb3 query`',
        import: 'Pipe `lattice store import FILE --dry-run` into `influx write` or `influxdb3 write`',
        repair: NO_REPAIR,
        rollups: 'Charts aggregate its raw readings; to downsample, use its tasks or plugins',
        retention: 'Set the retention of its bucket or database',
      },
    },
  },
  victoriametrics: {
    title: 'VictoriaMetrics',
    language: 'metricsql',
    acksFromMemory: true,
    mergesBursts: true,
    noEdits: 'VictoriaMetrics, which deletes only whole series (/api/v1/admin/tsdb/delete_series)',
    advice: {
      backup: 'Use `vmbackup`, or copy a snapshot from its /snapshot/create',
      compact: 'It merges its files by itself',
      check: 'It checks its files when it opens them',
      export: 'Use its /api/v1/export, or `vmctl`',
      import: 'Post the output of `lattice store import FILE --dry-run` to its /write?db=DATABASE',
      repair: NO_REPAIR,
      rollups: 'It aggregates raw readings at query time, for any range',
      retention: 'Set its -retentionPeriod flag',
    },
  },
  'line-protocol': { title: 'the database', noEdits: 'a write-only store' },
  postgres: {
    title: 'PostgreSQL',
    url: { scheme: /^postgres(ql)?:/i, parse: parsePostgresUrl },
    onlyCopy:
      'PostgreSQL cannot be the main store, because the console, rollups and `status` cannot query it. List it under gateway.copies in settings.yaml (docs/postgresql.md).',
    deletes: 'values',
    editsItself: 'only if its role has SELECT, UPDATE and DELETE on the table',
  },
} satisfies Record<string, OutputDescriptor>;

export type Driver = keyof typeof OUTPUTS;
export const DRIVERS = Object.keys(OUTPUTS) as [Driver, ...Driver[]];

/** Takes an output's configuration, or a site's store endpoint, which has no driver for the embedded store. */
export function outputOf(store: { driver?: Driver | undefined; bucket?: string | undefined }): OutputDescriptor {
  const output: OutputDescriptor = OUTPUTS[store.driver ?? 'embedded'];
  return store.bucket === undefined ? output : (output.withBucket ?? output);
}

/** The driver that a URL's scheme implies; undefined for HTTP, which several drivers use. */
export function driverAt(url: string): Driver | undefined {
  return DRIVERS.find((driver) => outputOf({ driver }).url?.scheme.test(url.trim()));
}
