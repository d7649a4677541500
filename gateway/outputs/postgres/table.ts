import type { Client } from 'pg';
import { LatticeError } from '../../../core/base/errors/index.ts';

export const TABLE = 'lattice_readings';
export const KEY = ['device', 'time', 'ns', 'metric', 'site'];
export const VALUES = ['value', 'text', 'seq', 'boot', 'tq'];

/** docs/postgresql.md has the same statement, for administrators who create the table themselves. */
export const CREATE_TABLE = `CREATE TABLE ${TABLE} (
  time   timestamptz NOT NULL,
  ns     smallint NOT NULL,
  site   text COLLATE "C" NOT NULL,
  device text COLLATE "C" NOT NULL,
  metric text COLLATE "C" NOT NULL,
  value  double precision,
  text   text,
  seq    bigint,
  boot   text,
  tq     text,
  PRIMARY KEY (${KEY.join(', ')})
);`;

/** One transaction. Of several gateways that run it at once, the later ones wait for the first, and then get one of these errors. */
const CREATE = `DO $$
DECLARE timescale regnamespace := (SELECT extnamespace FROM pg_extension WHERE extname = 'timescaledb');
BEGIN
  ${CREATE_TABLE}
  IF timescale IS NOT NULL THEN EXECUTE format('SELECT %s.create_hypertable(%L, %L)', timescale, '${TABLE}', 'time'); END IF;
EXCEPTION WHEN duplicate_table OR duplicate_object OR unique_violation THEN NULL;
END $$`;

const INSPECT = `SELECT relpersistence = 'p' AS "isLogged",
  has_table_privilege(oid, 'SELECT') AND has_table_privilege(oid, 'UPDATE') AND has_table_privilege(oid, 'DELETE') AS "mayEdit",
  (SELECT bool_and(columns @> $1 AND columns <@ $1) FROM (
    SELECT array_agg(attname::text) AS columns FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY(indkey)
    WHERE indrelid = pg_class.oid AND indisunique AND indisvalid AND indpred IS NULL GROUP BY indexrelid) keys) AS "hasKey"
  FROM pg_class WHERE oid = to_regclass('${TABLE}')`;

/**
 * Creates the table if it is missing, and resolves with whether the role may change its rows. Throws STORE_MISCONFIGURED for a table that
 * would lose, merge or duplicate readings.
 */
export async function prepareTable(client: Client): Promise<boolean> {
  const inspect = async () => (await client.query(INSPECT, [KEY])).rows[0];
  const { isLogged, hasKey, mayEdit } = (await inspect()) ?? (await client.query(CREATE).then(inspect)) ?? {};
  if (isLogged && hasKey) return mayEdit;
  const detail = `${TABLE} must be a logged table whose only unique key is (${KEY.join(', ')}).`;
  throw new LatticeError('STORE_MISCONFIGURED', detail);
}

/** Splits a timestamp into the columns `time`, which holds microseconds, and `ns`. */
export function timeColumns(timeNs: bigint): [time: string, ns: number] {
  const belowMs = Number(((timeNs % 1_000_000n) + 1_000_000n) % 1_000_000n);
  const iso = new Date(Number((timeNs - BigInt(belowMs)) / 1_000_000n)).toISOString();
  return [`${iso.slice(0, -1)}${String(Math.floor(belowMs / 1_000)).padStart(3, '0')}Z`, belowMs % 1_000];
}
