import { policyDurationMs, quoteIdentifier } from '../../core/store-client/index.ts';
import type { QuerySeries, TimeSeriesStore } from './types.ts';

/** A retention policy. A `keepMs` of Infinity means unlimited. */
export interface Policy {
  name: string;
  keepMs: number;
  isDefault: boolean;
}

export async function readPolicies(
  store: Pick<TimeSeriesStore, 'query'>,
  database: string,
  signal: AbortSignal,
): Promise<Policy[]> {
  return policiesIn(await store.query(`SHOW RETENTION POLICIES ON ${quoteIdentifier(database)}`, signal));
}

/** Creates the retention policy, or alters its duration to `keepMs`. Resolves with whether anything changed. */
export async function settlePolicy(
  store: Pick<TimeSeriesStore, 'query'>,
  { database, name, keepMs }: { database: string; name: string; keepMs: number },
  policies: readonly Policy[],
  signal: AbortSignal,
): Promise<boolean> {
  const found = policies.find((policy) => policy.name === name);
  const keepS = Math.round(keepMs / 1_000);
  if (found?.keepMs === keepS * 1_000) return false;
  const duration = Number.isFinite(keepS) ? `${keepS}s` : 'INF';
  const what = `RETENTION POLICY ${quoteIdentifier(name)} ON ${quoteIdentifier(database)} DURATION ${duration}`;
  // Shortens the shard duration too, since InfluxDB refuses a retention below it (a week for an unlimited policy).
  const shard = keepS < 7 * 86_400 ? ` SHARD DURATION ${keepS < 2 * 86_400 ? '1h' : '1d'}` : '';
  await store.query(found === undefined ? `CREATE ${what} REPLICATION 1` : `ALTER ${what}${shard}`, signal);
  return true;
}

function policiesIn(answer: readonly QuerySeries[]): Policy[] {
  return answer.flatMap(({ columns, values }) => {
    const at = (name: string): number => columns.indexOf(name);
    return values.map((row) => ({
      name: String(row[at('name')]),
      keepMs: policyDurationMs(String(row[at('duration')])),
      isDefault: row[at('default')] === true,
    }));
  });
}
