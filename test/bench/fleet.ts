import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isInstalled } from '../support/peers.ts';
import { addCodec } from './fleet/codec.ts';
import { goalsOf, memoryGrowth, type Results } from './fleet/goals.ts';
import { type Cost, measure, type Run } from './fleet/measure.ts';
import { setMetrics } from './fleet/metric-settings.ts';
import { OWN_LOGIN_LOADS, runOwnLogins } from './fleet/own-logins.ts';
import { type Site, startSite } from './fleet/site.ts';
import { nodeRedFolder } from './ingest/node-red.ts';
import { startPeer } from './ingest/peer.ts';
import type { Side } from './ingest/side.ts';
import { checkCases, FLAG, readOptions, refuse, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { tellFigures } from './tell.ts';

/* Measures the cost of a fleet of ordinary devices on `lattice serve` and its peers. See --help. */
const PEAK = { devices: 1_000, connections: 20, warmUpS: 3, measureS: 8 };
const LARGE = { devices: 10_000, connections: 10_000 };
const HOME = { devices: 25, connections: 25, perSecond: 25, warmUpS: 12, measureS: 20 };
const QUIET = { ...HOME, perSecond: 1, warmUpS: 20, measureS: 60 };
const MANY = { connections: 100, perSecond: 10_000, warmUpS: 20, measureS: 20 };
const LOADS = {
  'peak-40k': { ...PEAK, perSecond: 40_000 },
  'peak-120k': { ...PEAK, perSecond: 120_000 },
  overload: { ...PEAK, perSecond: 400_000 },
  codec: { ...PEAK, perSecond: 20_000 },
  busy: { ...LARGE, perSecond: 10_000, warmUpS: 8, measureS: 15, latencyS: 8 },
  slow: { ...LARGE, perSecond: 1_000, warmUpS: 45, measureS: 30 },
  home: HOME,
  'home-used': { ...HOME, isInUse: true },
  'hub-used': { ...HOME, connections: 1, isInUse: true },
  'busy-used': { ...HOME, devices: 1_000, connections: 1_000, perSecond: 1_000, isInUse: true },
  'home-stream': { ...HOME, isInUse: true, isStreamed: true },
  'home-3': { ...HOME, nodes: 3 },
  quiet: QUIET,
  'quiet-3': { ...QUIET, nodes: 3 },
  'many-30k': { ...MANY, devices: 30_000 },
  'many-100k': { ...MANY, devices: 100_000 },
} satisfies Record<string, Omit<Run, 'isTasmota'>>;
const QUICK_SHARE = 0.4;

const SYSTEMS: Record<string, (folder: string, load: Omit<Run, 'isTasmota'>) => Promise<Side>> = {
  serve: startSite,
  lean: (folder) => startPeer(folder),
  'node-red': async (folder) => startPeer(folder, await nodeRedFolder(say)),
  tls: async (folder, load) => {
    const side = await startSite(folder, load);
    return { ...side, ca: side.endpoints.ca };
  },
  tasmota: startSite,
  metrics: startSite,
  codec: async (folder, load) => addCodec(await startSite(folder, load)),
};
const PEERS = ['lean', 'node-red'];

const HELP = `npm run bench -- fleet [OPTIONS]

Devices publish three metrics at QoS 1 and a fixed rate. Measures the rate at which they are stored, CPU, memory (PSS) and the bytes
written to the whole disk. Every run starts its system in an empty folder. Run npm run build first; needs Linux, a quiet machine, and
a hard limit of more than 10,100 open files. The peers need mosquitto and influxd. It takes about 35 minutes, --quick about 22.
It prints each goal beside its figure. Exits with 1 if one is missed, and with 2 if it cannot run.

Loads
  peak-40k, peak-120k  1,000 devices on 20 connections, at that many readings a second
  overload             the same at 400,000 a second
  codec                the same at 20,000 a second, on the systems serve and codec
  busy                 10,000 connections, 10,000 readings a second; also the latency from publish to query
  slow                 10,000 connections, 1,000 readings a second
  home                 25 connections, 25 readings a second
  home-used            the same with a subscriber and, on Lattice, an alert rule
  hub-used             the same on one connection, as from zigbee2mqtt
  home-stream          home-used with the subscriber on $readings/#, which makes every reading awaited; no peer
  busy-used            1,000 connections, 1,000 readings a second, with the subscriber and the rule
  quiet                25 connections, one reading a second
  home-3, quiet-3      home and quiet on three nodes, whose costs are added up; no peer
  many-30k, many-100k  that many devices on 100 connections, 10,000 readings a second

Loads with a login for each device, on serve and lean only
  wake, wake-tls       300 devices, 100 wakes a second: connect with a will, publish online, subscribe, report and disconnect
  wake-3               wake on three nodes, whose costs are added up; no peer
  wake-slow-disk       5 wakes a second, with each of Lattice's syncs delayed by 30 ms; needs cc
  restart              10,000 devices on TLS (--quick: 1,000) report every 10 s. The system is killed and stays down for 5 s, and
                       they retry every 1 to 5 s. One never returns. Lattice has a contact for its problems and a rule for 90 s of
                       silence, and its notifications are collected until 20 s after the dead device's alarm

Systems
  serve      lattice serve with default settings
  lean       Mosquitto, a short script and InfluxDB; acknowledges before anything is on disk
  node-red   Mosquitto, Node-RED and InfluxDB; the first run installs Node-RED into .artifacts/
  tls        serve, with the devices on TLS
  tasmota    serve, with Tasmota's topics and payloads
  metrics    serve, with a calibration and a valid range for up to 1,000 devices, and 100 formulas
  codec      serve, with binary frames and a codec that reads them

  --quick         shorter runs, in which the start-up weighs more
  --case LOAD     only this load; repeatable
  --system NAME   this system; repeatable (default: serve and lean)
  --minutes N     run serve alone for this long, to see whether its memory stays level (default load: busy)
  --data DIR      a folder on the disk to measure (default: ${tmpdir()})
  --json          end with one line of JSON
  --help          show this text

Examples:
  $ npm run bench -- fleet --quick
  $ npm run bench -- fleet --case home --system serve --system node-red
  $ npm run bench -- fleet --case peak-40k --system serve --system metrics
  $ npm run bench -- fleet --minutes 20`;

const options = readOptions(HELP, {
  quick: FLAG,
  case: TEXTS,
  system: TEXTS,
  minutes: TEXT,
  data: { ...TEXT, default: tmpdir() },
});
const ALL_LOADS = [...Object.keys(LOADS), ...OWN_LOGIN_LOADS];
checkCases(options.case, ALL_LOADS);
checkCases(options.system, Object.keys(SYSTEMS));
const soakS = 60 * wholeNumber('minutes', options.minutes, 0);
const chosen = options.case ?? (soakS > 0 ? ['busy'] : ALL_LOADS);
const loads = chosen.filter((load) => load in LOADS);
const ownLoginLoads = chosen.filter((load) => !(load in LOADS));
if (soakS > 0 && ownLoginLoads.length > 0) refuse(`--minutes does not apply to ${ownLoginLoads.join(', ')}.`);
if (chosen.includes('wake-slow-disk') && !isInstalled('cc'))
  refuse('wake-slow-disk needs cc: install gcc, or choose other loads with --case.');
const share = options.quick ? QUICK_SHARE : 1;
const systems = soakS > 0 ? ['serve'] : (options.system ?? ['serve', 'lean']);
if (systems.some((system) => PEERS.includes(system)) && !(isInstalled('mosquitto') && isInstalled('influxd'))) {
  refuse('The peers need mosquitto and influxd: see CONTRIBUTING.md, or choose other systems with --system.');
}

await runIn(options.data, 'bench-fleet', async (parent) => {
  const results: Results = {};
  if (loads.length > 0)
    say(row(['load', 'system', 'stored/s', 'µs each', 'CPU %', 'MB', 'bytes each', 'GB a day', 'connect s', 'p99 ms']));
  for (const load of loads) {
    const costs: Record<string, Cost> = {};
    results[load] = costs;
    for (const system of load === 'codec' ? (options.system ?? ['serve', 'codec']) : systems) {
      const run = LOADS[load as keyof typeof LOADS];
      if (('nodes' in run || 'isStreamed' in run) && PEERS.includes(system)) continue;
      const cost = await runOne(parent, run, system);
      costs[system] = cost;
      const { storedPerS, cpuUsEach, cpuPercent, memoryMb, diskBytesEach, diskGbPerDay, connectS, p99Ms } = cost;
      say(
        row([
          load,
          system,
          storedPerS,
          cpuUsEach,
          cpuPercent,
          memoryMb,
          diskBytesEach,
          diskGbPerDay,
          connectS,
          p99Ms ?? '',
        ]),
      );
    }
  }
  const figures = goalsOf(results, LOADS.busy.perSecond);
  for (const load of soakS > 0 ? loads : []) {
    const cost = results[load]?.['serve'] as Cost;
    say(`${load}: memory in MB, at even intervals: ${cost.memoriesMb.join(' ')}`);
    figures.push(memoryGrowth(cost));
  }
  const allResults: Record<string, object> = { ...results };
  for (const load of ownLoginLoads) {
    const run = await runOwnLogins(load, { parent, systems, share, say });
    allResults[load] = run.results;
    figures.push(...run.figures);
  }
  say('');
  tellFigures('fleet', figures, options.json, { results: allResults });
});

async function runOne(parent: string, load: Omit<Run, 'isTasmota'>, system: string): Promise<Cost> {
  const times = { warmUpS: share * load.warmUpS, measureS: soakS || share * load.measureS };
  const folder = mkdtempSync(join(parent, `${system}-`));
  const side = await (SYSTEMS[system] as (typeof SYSTEMS)[string])(folder, load);
  const { endpoints } = side as Site;
  const prepare = system === 'metrics' ? () => setMetrics(endpoints, load.devices) : undefined;
  try {
    return await measure(
      side,
      { ...load, ...times, prepare, isTasmota: system === 'tasmota', isBinary: system === 'codec' },
      folder,
      !PEERS.includes(system),
    );
  } finally {
    await side.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

function row(cells: readonly (string | number)[]): string {
  return cells.map((cell, at) => (at < 2 ? String(cell).padEnd(12) : cell.toLocaleString('en').padStart(11))).join('');
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
