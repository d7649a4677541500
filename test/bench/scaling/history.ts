import { eventually } from '../../../cli/clients/eventually.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { HttpClient, type HttpRequest, type StoreConfig } from '../../../core/clients/store-client/index.ts';
import { SITE } from '../../../core/site/local-mesh/index.ts';
import { median } from '../figures.ts';
import type { Site } from './site.ts';

export const INTERVAL_MS = 10_000;
export const HISTORY_MINUTES = 15;
const TICKS = (HISTORY_MINUTES * 60_000) / INTERVAL_MS;
const QUERY_ROUNDS = 5;

export interface HistoryCost {
  bytesPerReading: number;
  deviceQueryMs: number;
  fleetQueryMs: number;
}

/** Writes the devices' history straight into the store, compacts it, and times two dashboard queries on it. */
export async function measureHistory({ store }: Site, devices: readonly string[], live: number): Promise<HistoryCost> {
  const { config } = store;
  const http = new HttpClient(config, { clock: systemClock });
  const send = async (request: HttpRequest): Promise<string> => {
    const { status, body } = await http.send(request);
    if (status >= 300) throw new Error(`${config.driver} answered ${request.path} with HTTP ${status}: ${body}`);
    return body;
  };
  // End the history three minutes ago: before the live readings, and outside VictoriaMetrics' -search.latencyOffset.
  const toMs = (Math.floor(systemClock.wallMs() / 60_000) - 3) * 60_000;
  const fromMs = toMs - TICKS * INTERVAL_MS;
  const timeOf = async (device?: string): Promise<number> => {
    const times: number[] = [];
    const run = async (): Promise<void> => {
      const startMs = systemClock.monotonicMs();
      const answer = JSON.parse(await send(meansQuery(config, fromMs, toMs, device)));
      const rows = (answer.data?.result ?? answer.results[0].series)?.[0]?.values.length;
      if (rows !== HISTORY_MINUTES) throw new Error(`${config.driver} returned ${rows} of ${HISTORY_MINUTES} means.`);
      times.push(systemClock.monotonicMs() - startMs);
    };
    await eventually(run, 20_000, 500);
    for (let round = 0; round < QUERY_ROUNDS; round++) await run();
    return median(times.slice(1));
  };
  try {
    for (const body of bodies(config, devices, fromMs)) {
      await send({
        method: 'POST',
        path: '/write',
        parameters: { db: config.database },
        contentType: 'text/plain',
        body,
      });
    }
    const bytesPerReading = (await store.settledBytes()) / (TICKS * devices.length + live);
    return { bytesPerReading, deviceQueryMs: await timeOf(devices[0]), fleetQueryMs: await timeOf() };
  } finally {
    http.close();
  }
}

/** One request body per interval, in a gateway's line format: three metrics on a random walk in tenths. */
function* bodies({ driver }: StoreConfig, devices: readonly string[], fromMs: number): Generator<string> {
  const random = seededRandom('scaling');
  const tenths = new Int32Array(3 * devices.length).fill(215);
  const next = (at: number): number => {
    tenths[at] = (tenths[at] as number) + random.below(5) - 2;
    return (tenths[at] as number) / 10;
  };
  const own = driver === 'victoriametrics' ? 'tq=1' : 'boot="history",tq="sync"';
  for (let seq = 1; seq <= TICKS; seq++) {
    const lines = devices.map((device, at) => {
      const metrics = `temperature=${next(3 * at)},humidity=${next(3 * at + 1)},battery=${next(3 * at + 2)}`;
      const stamp = `${fromMs + (seq - 1) * INTERVAL_MS + 1 + random.below(40)}${String(seq).padStart(6, '0')}`;
      return `reading,device=${device},site=${SITE} ${metrics},seq=${seq}i,${own} ${stamp}\n`;
    });
    yield lines.join('');
  }
}

/** The mean temperature for each minute, of one device or of all. */
function meansQuery({ driver, database }: StoreConfig, fromMs: number, toMs: number, device?: string): HttpRequest {
  if (driver === 'victoriametrics') {
    const query = `avg(avg_over_time(reading_temperature{${device ? `device="${device}"` : ''}}[1m]))`;
    const range = { start: String(fromMs / 1_000 + 60), end: String(toMs / 1_000), step: '60' };
    return { method: 'GET', path: '/api/v1/query_range', parameters: { query, ...range, nocache: '1' } };
  }
  const where = `time >= ${fromMs}ms AND time < ${toMs}ms${device ? ` AND device = '${device}'` : ''}`;
  const q = `SELECT mean(temperature) FROM reading WHERE ${where} GROUP BY time(1m) fill(none)`;
  return { method: 'GET', path: '/query', parameters: { db: database, q } };
}
