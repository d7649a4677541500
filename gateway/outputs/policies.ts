import { LatticeError } from '../../core/base/errors/index.ts';
import { policyDurationMs, quoteIdentifier } from '../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { QuerySeries, TimeSeriesStore } from './types.ts';

const NAMED_MAX = 3;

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

/** Some of the measurements that other programs have written to a retention policy, or without one, to the default policy. */
export async function othersIn(
  store: Pick<TimeSeriesStore, 'query'>,
  signal: AbortSignal,
  policy?: string,
): Promise<string[]> {
  const names = (await store.query('SHOW MEASUREMENTS', signal)).flatMap(({ values }) =>
    values.map(([name]) => String(name)),
  );
  const isOwn = (name: string): boolean =>
    name.startsWith('lattice_') || Object.values<string>(MEASUREMENTS).includes(name);
  const found: string[] = [];
  for (const name of names.filter((each) => !isOwn(each))) {
    const source = [...(policy ? [policy] : []), name].map(quoteIdentifier).join('.');
    if (found.length < NAMED_MAX && (await store.query(`SELECT * FROM ${source} LIMIT 1`, signal)).length > 0)
      found.push(name);
  }
  return found;
}

export const sharedRefusal = (others: string[]): LatticeError =>
  new LatticeError(
    'REFUSED_FOR_SAFETY',
    `A retention would also delete other programs' data in this database, such as ${others.join(', ')}.`,
    {
      remedy: 'Give the site a database of its own, or set the retention in InfluxDB yourself.',
    },
  );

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
