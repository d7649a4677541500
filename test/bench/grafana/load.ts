import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import type { Range } from '../../dashboards/support/grafana-view.ts';
import type { Database } from '../aged/history.ts';
import { median } from '../figures.ts';
import { requestsOf } from './requests.ts';

const ROUNDS_MAX = 5;
/** After this long, a dashboard is not loaded again, even if it has been timed fewer than ROUNDS_MAX times. */
const CASE_MS = 20_000;

export interface Load {
  /** The median load time. */
  ms: number;
  firstMs: number;
  rows: number;
  /** The most series (lines on a chart) in any one query result. */
  lines: number;
  fault?: string | undefined;
}

export async function ask({ url, db, authorization }: Database, q: string): Promise<string> {
  const request = { method: 'POST', headers: { authorization }, body: new URLSearchParams({ q }) };
  return (await fetch(`${url}/query?db=${db}&epoch=ms`, request)).text();
}

/** Times the loading of a dashboard: its variables' queries run one after another, then all panel and annotation queries in parallel. */
export async function load(database: Database, dashboard: Dashboard, range: Range): Promise<Load> {
  const { variables, panels } = await requestsOf(dashboard, range, (q) => ask(database, q));
  const times: number[] = [];
  let texts: string[] = [];
  for (const untilMs = performance.now() + CASE_MS; times.length < ROUNDS_MAX && performance.now() < untilMs;) {
    const startMs = performance.now();
    for (const q of variables) await ask(database, q);
    texts = await Promise.all(panels.map((q) => ask(database, q)));
    times.push(Math.round(performance.now() - startMs));
  }
  const result: Load = { ms: Math.round(median(times)), firstMs: times[0] as number, rows: 0, lines: 0 };
  for (const text of texts) {
    const response = JSON.parse(text);
    for (const { error, series = [] } of response.results ?? [response]) {
      result.fault ??= error;
      result.lines = Math.max(result.lines, series.length);
      for (const { values = [] } of series) result.rows += values.length;
    }
  }
  return result;
}
