/**
 * Why InfluxDB 3 would refuse a statement, or answer it only for the last day. Based on iox_query_influxql_rewrite/src/lib.rs and
 * iox_query_influxql/src/plan in influxdata/influxdb. It checks forms only, and is no parser.
 */
export function influx3Fault(statement: string): string | undefined {
  const text = statement.replace(/\/\*.*?\*\/|--.*/g, ' ').trim();
  const sources = [...text.matchAll(/FROM ((?:"[^"]*"[.,]? ?)+)/g)].flatMap(([, list = '']) =>
    list.trim().split(/, ?/),
  );
  const policies = new Set(sources.map((source) => source.replace(/"[^"]*"$/, '')));
  if (text.startsWith('SHOW')) {
    if (/FROM .*"\."/.test(text)) return 'This feature is not implemented: retention policy in from clause';
    if (text.startsWith('SHOW TAG VALUES') && !/\btime [<>]/.test(text)) return 'lists only the last day';
    return /^SHOW (FIELD KEYS|TAG (KEYS|VALUES)|MEASUREMENTS|RETENTION POLICIES|DATABASES)/i.test(text)
      ? undefined
      : 'invalid SHOW statement';
  }
  if (policies.size > 1) return 'error in InfluxQL statement: can only perform queries on a single database';
  if (/\b(SLIMIT|SOFFSET|INTO|sample|holt_winters|count_hll)\b/.test(text)) return 'This feature is not implemented';
  for (const [, list = ''] of text.matchAll(/SELECT (.*?) FROM/g)) {
    const columns = list.split(/(?<= AS "\w+"), /);
    const windows = columns.filter((column) => /difference|derivative|moving_average|cumulative_sum/.test(column));
    if (windows.length > 0 && windows.length < columns.length)
      return 'This feature is not implemented: mixed window-aggregate and aggregate columns';
  }
  return undefined;
}
