import { escapeName, quoteIdentifier, quoteString } from '../../core/clients/store-client/index.ts';
import type { Database, Engine, Field, FieldValue, RetentionPolicy, ScanRow } from './types.ts';

const PAGE_ROWS = 4_096;
const NS_PER_HOUR = 3_600_000_000_000n;

/**
 * Exports a database as DDL plus line protocol, for `influx -import` and `lattice store import`.
 * https://docs.influxdata.com/influxdb/v1/tools/influx-cli/use-influx-cli/#import-data
 */
export async function* exportDatabase(database: Database): AsyncGenerator<string> {
  const name = quoteIdentifier(database.name);
  yield `# DDL\nCREATE DATABASE ${name}\n`;
  for (const policy of database.policies) {
    const duration = policy.durationNs === 0n ? 'INF' : `${policy.durationNs / NS_PER_HOUR || 1n}h`;
    yield `CREATE RETENTION POLICY ${quoteIdentifier(policy.name)} ON ${name} DURATION ${duration} REPLICATION 1${
      policy.isDefault ? ' DEFAULT' : ''
    }\n`;
  }
  yield `# DML\n# CONTEXT-DATABASE: ${database.name}\n`;
  for (const policy of database.policies) {
    yield `# CONTEXT-RETENTION-POLICY: ${policy.name}\n`;
    yield* exportPolicy(policy);
  }
}

/** Estimates the lines in an export of all databases, from the index. */
export function exportedLines(engine: Engine): number {
  let lines = 0;
  for (const database of engine.databases()) {
    for (const { name, stored, indexedRows } of database.policies.flatMap((policy) => policy.measurements())) {
      const rowsIn = (policy?: RetentionPolicy): number => policy?.measurement(name)?.indexedRows?.() ?? 0;
      // An export includes minute rollups that are computed on demand, and so are not in the index. There is at most one per reading, and
      // at most 60 per hourly rollup.
      const minutes = stored ? Math.min(rowsIn(database.defaultPolicy), 60 * rowsIn(database.policy('1h'))) : 0;
      lines += Math.max(minutes, indexedRows?.() ?? 0);
    }
  }
  return lines;
}

/** Yields one page at a time, so that other requests can run in between. */
async function* exportPolicy(policy: RetentionPolicy): AsyncGenerator<string> {
  for (const measurement of policy.measurements()) {
    const fields = [...measurement.fields.values()];
    for (const series of measurement.series()) {
      let fromNs = -(2n ** 63n);
      for (;;) {
        const range = { fromNs, toNs: 2n ** 63n - 1n, descending: false, rowsMax: PAGE_ROWS };
        await measurement.fetch?.([series], fields, range);
        const rows = measurement.page(series, fields, range);
        const last = rows.at(-1);
        if (last === undefined) break;
        yield linesOf(series.key, fields, rows);
        fromNs = last[0] + 1n;
      }
      measurement.release?.(series);
    }
  }
}

export function linesOf(key: string, fields: readonly Field[], rows: readonly ScanRow[]): string {
  const names = fields.map((field) => escapeName(field.name));
  const lines = rows.map(([time, ...values]) => {
    const sets = values.flatMap((value, at) =>
      value === null ? [] : `${names[at]}=${valueText(value, fields[at] as Field)}`,
    );
    return `${key} ${sets.join(',')} ${time}\n`;
  });
  return lines.join('');
}

function valueText(value: FieldValue, { type }: Field): string {
  if (type === 'string') return quoteString(String(value));
  return type === 'integer' ? `${value}i` : String(value);
}
