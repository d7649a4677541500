import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { messageOf } from '../../core/errors/index.ts';
import { ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import { DASHBOARDS } from '../../dashboards/grafana/dashboards.ts';
import { cpuMs } from './broker/proc.ts';
import { median } from './figures.ts';
import { type Requests, requestsOf } from './grafana/requests.ts';
import { DAY_MS, daysOf, HOUR_MS, type Lines } from './grafana/site.ts';
import { startLattice } from './ingest/lattice.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { AUTHORIZATION, DATABASE, startInfluxd } from './store/contenders.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const SPANS_MS = { '1 hour': HOUR_MS, '30 days': 30 * DAY_MS, '1 year': 365 * DAY_MS };
const LINES_PER_WRITE = 20_000;
const ROUNDS_MAX = 9;
/** A case starts no further round after this long. */
const CASE_MS = 3_000;
/** A load from influxd is cut short after this long, or after twice Lattice's time if that is longer. */
const PEER_MS_MAX = 10_000;
const IDLE_CPU_MS_PER_S = 60;
/** The benchmark writes the points of these jobs itself. */
const JOBS = { rollups: 'off', retention: 'off', consumption: 'off' };

const HELP = `npm run bench:grafana [-- OPTIONS]

Loads each Grafana dashboard over an hour, 30 days and a year, from \`lattice serve\` with its default limits and from Debian's
influxd: the variables in turn, then all panels and annotations at once. No Grafana server runs. Both stores get the same year of
hourly readings and health (every 10 s in the last hour), hour rollups, a day of minute rollups, consumption, labels and the sensor list.
Prints the median of up to ${ROUNDS_MAX} loads. Exit code 1 when a dashboard fails or is slower than on influxd, 2 when it cannot run.

  --quick       20 devices and 5 meters
  --devices N   devices besides the meters (default: 200; 2000 takes about ten times as long)
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { quick: FLAG, devices: TEXT });
const sensors = wholeNumber('devices', options.devices, options.quick ? 20 : 200);
const meters = options.quick ? 5 : 50;
const endMs = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;

interface Target {
  name: string;
  pid: number;
  url: string;
  db: string;
  authorization: string;
}

type Load = Record<'ms' | 'cpuMs' | 'rows', number>;

await runIn(tmpdir(), 'bench-grafana', async (folder) => {
  const node = await startLattice('serve', {
    folder,
    settings: { gateway: { jobs: JOBS } },
  });
  const influxd = await startInfluxd(folder);
  const authorization = basicAuthHeader(node.endpoints.username, node.endpoints.password);
  const own = { ...node.endpoints.store, name: 'Lattice', pid: node.pids[0] as number, authorization };
  const peer = { ...influxd, db: DATABASE, authorization: AUTHORIZATION };
  process.stderr.write('Writing the points\n');
  await fill([own, peer]);
  const figures: OwnFigure[] = [];
  for (const dashboard of DASHBOARDS) {
    for (const [span, spanMs] of Object.entries(SPANS_MS)) {
      const requests = await requestsOf(dashboard, { fromMs: endMs - spanMs, toMs: endMs }, (q) => ask(peer, q));
      const title = `${dashboard.title}, ${span}`;
      const failed = (error: unknown): OwnFigure => figureOf(title, 0, 'ms', messageOf(error), false);
      const figure = await compare(title, own, peer, requests).catch(failed);
      process.stderr.write(`${title}: ${figure.value} ms, ${figure.goal}\n`);
      figures.push(figure);
    }
  }
  await Promise.all([node.stop(), influxd.stop()]);
  tellFigures('grafana', figures, options.json, { devices: sensors, meters });
});

/** Writes the site, and waits until the stores have finished their background work on it. */
async function fill(targets: readonly Target[]): Promise<void> {
  for (const target of targets) {
    for (const level of ROLLUP_LEVELS)
      await ask(target, `CREATE RETENTION POLICY "${level}" ON ${target.db} DURATION INF REPLICATION 1`);
  }
  for (const day of daysOf({ sensors, meters, endMs })) await Promise.all(targets.map((target) => write(target, day)));
  await idle(targets);
}

async function idle(targets: readonly Target[]): Promise<void> {
  const totalMs = (): number => targets.reduce((sum, { pid }) => sum + cpuMs(pid), 0);
  for (let beforeMs = 0, seconds = 0; totalMs() - beforeMs > IDLE_CPU_MS_PER_S && seconds < sensors / 5; seconds++) {
    beforeMs = totalMs();
    await sleep(1_000);
  }
}

async function write({ name, url, db, authorization }: Target, day: Lines): Promise<void> {
  for (const [policy, lines] of Object.entries(day)) {
    for (let at = 0; at < lines.length; at += LINES_PER_WRITE) {
      const body = lines.slice(at, at + LINES_PER_WRITE).join('\n');
      const response = await fetch(`${url}/write?db=${db}&rp=${policy}`, {
        method: 'POST',
        headers: { authorization },
        body,
      });
      if (response.status !== 204) throw new Error(`${name} refused a write: ${await response.text()}`);
    }
  }
}

async function ask({ url, db, authorization }: Target, q: string, signal: AbortSignal | null = null): Promise<string> {
  const body = new URLSearchParams({ q });
  return (
    await fetch(`${url}/query?db=${db}&epoch=ms`, { method: 'POST', headers: { authorization }, body, signal })
  ).text();
}

async function compare(title: string, own: Target, peer: Target, requests: Requests): Promise<OwnFigure> {
  const [ours, theirs]: [Load[], Load[]] = [[], []];
  for (const untilMs = performance.now() + CASE_MS; ours.length < ROUNDS_MAX && performance.now() < untilMs; ) {
    const one = await load(own, requests);
    const cutMs = Math.round(Math.max(PEER_MS_MAX, 2 * one.ms));
    const signal = AbortSignal.timeout(cutMs);
    ours.push(one);
    try {
      theirs.push(await load(peer, requests, signal));
    } catch (error) {
      if (!signal.aborted) throw error;
      await idle([peer]);
      return figureOf(title, Math.round(one.ms), 'ms', `at most influxd's, which is over ${cutMs} (${one.rows} rows)`);
    }
  }
  const both = (key: keyof Load): number[] =>
    [ours, theirs].map((loads) => Math.round(median(loads.map((one) => one[key]))));
  const [ms = 0, peerMs = 0] = both('ms');
  const detail = `CPU ${both('cpuMs').join(' vs ')} ms, ${both('rows').join(' vs ')} rows`;
  return figureOf(title, ms, 'ms', `at most influxd's ${peerMs} (${detail})`, ms <= peerMs);
}

/** Throws if a query fails. */
async function load(target: Target, { variables, panels }: Requests, signal?: AbortSignal): Promise<Load> {
  const [startMs, startCpuMs] = [performance.now(), cpuMs(target.pid)];
  const texts: string[] = [];
  for (const q of variables) texts.push(await ask(target, q, signal));
  texts.push(...(await Promise.all(panels.map((q) => ask(target, q, signal)))));
  const spent = { ms: performance.now() - startMs, cpuMs: cpuMs(target.pid) - startCpuMs, rows: 0 };
  for (const [at, text] of texts.entries()) {
    const response = JSON.parse(text);
    for (const { error, series = [] } of response.results ?? [response]) {
      if (error !== undefined) throw new Error(`${target.name} failed: ${error}`);
      if (at >= variables.length) for (const { values = [] } of series) spent.rows += values.length;
    }
  }
  return spent;
}
