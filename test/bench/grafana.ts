import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { DAY_MS, HOUR_MS } from '../../core/base/time/units.ts';
import { ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import { DASHBOARDS, INFLUXDB_DASHBOARDS } from '../../dashboards/grafana/dashboards.ts';
import { releasedDashboards } from '../compatibility/releases.ts';
import { BUSINESS, type Database } from './aged/history.ts';
import { databaseOf, progress, Sites, untilIdle } from './aged/sites.ts';
import { ask, type Load, load } from './grafana/load.ts';
import { daysOf, type Lines, readingsOf } from './grafana/site.ts';
import { checkCases, FLAG, readOptions, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { startInfluxd } from './store/contenders.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const SPANS_MS = { '1 hour': HOUR_MS, '30 days': 30 * DAY_MS, '1 year': 365 * DAY_MS };
type Span = keyof typeof SPANS_MS;
const LINES_PER_WRITE = 20_000;
/** Turns off these background jobs, since the benchmark writes the rollups and consumption data to the store itself. */
const SETTINGS = { gateway: { jobs: { rollups: 'off', retention: 'off', consumption: 'off' } } };

const HELP = `npm run bench -- grafana [OPTIONS]

Sends the queries of Grafana's dashboards to \`lattice serve\` with its default limits. No Grafana server runs. Prints the median of
up to five loads. Exit code 1 when a dashboard fails or misses its goal, 2 when it cannot run.

  --case NAME   repeatable (default: all but influxd)
                  site      Fleet over 30 days and a year of hourly readings and rollups; at most a fifth of release 0.4.0's time
                  aged      the same on copies of the sites of \`bench aged\`; 0.4.0's has only a month, so its Fleet reads the year from the current store
                  large     Fleet over a year of hourly readings from ten times the devices, without rollups
                  influxd   every dashboard, against InfluxDB's dashboards on Debian's influxd
  --devices N   devices besides 50 meters (default: 200)
  --cache DIR   as in \`bench aged\`; a missing year is built first (default: ~/.cache/lattice-bench)
  --quick       20 devices and 5 meters, and no case aged
  --json        ends in one line of figures
  --help        this text`;

const cache = { ...TEXT, default: join(homedir(), '.cache/lattice-bench') };
const options = readOptions(HELP, { quick: FLAG, case: TEXTS, devices: TEXT, cache });
const sensors = wholeNumber('devices', options.devices, options.quick ? 20 : 200);
const meters = options.quick ? 5 : 50;
const endMs = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;
const figures: OwnFigure[] = [];
const rangeOf = (span: Span) => ({ fromMs: endMs - SPANS_MS[span], toMs: endMs });
const fleetOf = (all: readonly Dashboard[]) => all.find(({ uid }) => uid === 'lattice-fleet') as Dashboard;

const CASES: Record<string, (sites: Sites, folder: string) => Promise<unknown>> = {
  async site(sites) {
    const [own, release] = [
      await sites.start('empty', undefined, SETTINGS),
      await sites.start('release', undefined, SETTINGS),
    ];
    await fill([own, release], daysOf({ sensors, meters, endMs }));
    for (const span of ['30 days', '1 year'] as const)
      await compareFleets('site', span, databaseOf(own), databaseOf(release), sensors);
    return Promise.all([own.destroy(), release.destroy()]);
  },
  async aged(sites) {
    const [node, release] = [await sites.open('aged'), await sites.open('release', ['rollups'])];
    await compareFleets('aged', '30 days', databaseOf(node), databaseOf(release), BUSINESS.sensors);
    await release.destroy();
    await compareFleets('aged, both on this store', '1 year', databaseOf(node), databaseOf(node), BUSINESS.sensors);
    return node.destroy();
  },
  async large(sites) {
    const [node, devices] = [await sites.start('empty', undefined, SETTINGS), 10 * sensors];
    await fill([node], readingsOf(devices, endMs));
    const own = await load(databaseOf(node), fleetOf(DASHBOARDS), rangeOf('1 year'));
    record(`${devices} devices: Fleet, 1 year`, own, 'loads', own.lines === devices);
    return node.destroy();
  },
  async influxd(sites, folder) {
    const [node, influxd] = [await sites.start('empty', undefined, SETTINGS), await startInfluxd(folder)];
    await fill([node, influxd], daysOf({ sensors, meters, endMs }));
    for (const [at, dashboard] of DASHBOARDS.entries())
      for (const span of Object.keys(SPANS_MS) as Span[]) {
        const own = await load(databaseOf(node), dashboard, rangeOf(span));
        const peer = await load(databaseOf(influxd), INFLUXDB_DASHBOARDS[at] as Dashboard, rangeOf(span));
        record(
          `${dashboard.title}, ${span}`,
          own,
          `at most influxd's ${peer.ms} (${details(peer)})`,
          own.ms <= peer.ms,
        );
      }
    return Promise.all([node.destroy(), influxd.stop()]);
  },
};

checkCases(options.case, Object.keys(CASES));
await runIn(tmpdir(), 'bench-grafana', async (folder) => {
  const sites = new Sites(options.cache, folder, 365);
  for (const name of options.case ?? ['site', ...(options.quick ? [] : ['aged']), 'large']) {
    progress(`Preparing the case "${name}"`);
    await CASES[name]?.(sites, folder);
  }
  tellFigures('grafana', figures, options.json, { devices: sensors, meters });
});

function details({ firstMs, rows, lines, fault }: Load): string {
  return fault === undefined ? `first ${firstMs} ms, ${rows} rows, ${lines} lines` : `failed: ${fault}`;
}

function record(title: string, own: Load, goal: string, isMet: boolean): void {
  const text = `(${details(own)}) ${goal}`;
  progress(`${title}: ${own.ms} ms ${text}`);
  figures.push(figureOf(title, own.ms, 'ms', text, isMet && own.fault === undefined));
}

async function compareFleets(
  name: string,
  span: Span,
  current: Database,
  release: Database,
  linesMin: number,
): Promise<void> {
  const own = await load(current, fleetOf(DASHBOARDS), rangeOf(span));
  const old = await load(release, fleetOf(releasedDashboards('0.4.0')), rangeOf(span));
  const goal = `at most a fifth of 0.4.0's ${old.ms} (${details(old)})`;
  record(`${name}: Fleet, ${span}`, own, goal, own.ms <= old.ms / 5 && own.lines >= linesMin);
}

/** Writes each day's points to every server, and waits until the servers have finished their background work. */
async function fill(servers: Parameters<typeof databaseOf>[0][], days: Iterable<Partial<Lines>>): Promise<void> {
  const databases = servers.map(databaseOf);
  for (const database of databases)
    for (const level of ROLLUP_LEVELS)
      await ask(database, `CREATE RETENTION POLICY "${level}" ON ${database.db} DURATION INF REPLICATION 1`);
  for (const day of days) await Promise.all(databases.map((database) => write(database, day)));
  progress('Waiting until the stores are idle');
  await Promise.all(servers.map(untilIdle));
}

async function write({ url, db, authorization }: Database, day: Partial<Lines>): Promise<void> {
  for (const [policy, lines] of Object.entries(day)) {
    for (let at = 0; at < lines.length; at += LINES_PER_WRITE) {
      const request = {
        method: 'POST',
        headers: { authorization },
        body: lines.slice(at, at + LINES_PER_WRITE).join('\n'),
      };
      const response = await fetch(`${url}/write?db=${db}&rp=${policy}`, request);
      if (response.status !== 204) throw new Error(`${url} refused a write: ${await response.text()}`);
    }
  }
}
