import { appendFileSync, writeFileSync } from 'node:fs';
import { HOUR_MS } from '../../../core/base/time/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import type { Site } from './cost.ts';

const METRICS = ['temperature', 'humidity', 'co2', 'battery'];
const QUERY_TIMEOUT_MS = 120_000;
const STEP_MS = 6 * HOUR_MS;
const SIMULATED = 'device =~ /-[0-9]+$/';

export async function storedReadings({ endpoints }: Site): Promise<number> {
  const query = `SELECT count(temperature) FROM reading WHERE ${SIMULATED}`;
  const [series] = await queryStore(endpoints, query, QUERY_TIMEOUT_MS);
  return Number(series?.values[0]?.[1] ?? 0);
}

/** Writes the stored readings from `fromMs` on as a user's converter would: in order of time, a reading to a line. */
export async function writeReadings(
  { endpoints }: Site,
  fromMs: number,
  files: { csv: string; lp: string },
): Promise<void> {
  writeFileSync(files.csv, `time,device,${METRICS.join(',')}\n`);
  writeFileSync(files.lp, '');
  for (let atMs = fromMs; atMs < Date.now(); atMs += STEP_MS) {
    const period = `time >= ${atMs}ms AND time < ${atMs + STEP_MS}ms`;
    const query = `SELECT device, ${METRICS.join(', ')} FROM reading WHERE ${SIMULATED} AND ${period}`;
    const rows = (await queryStore(endpoints, query, QUERY_TIMEOUT_MS)).flatMap(({ values }) => values);
    const [csv, lp] = [[] as string[], [] as string[]];
    for (const [time, device, ...values] of rows) {
      const timeMs = new Date(time as string | number).getTime();
      const fields = METRICS.map((metric, at) => `${metric}=${values[at]}`).join(',');
      csv.push(`${timeMs},${device},${values.join(',')}\n`);
      lp.push(`reading,device=${device},site=${endpoints.site} ${fields} ${timeMs}000000\n`);
    }
    appendFileSync(files.csv, csv.join(''));
    appendFileSync(files.lp, lp.join(''));
  }
}
