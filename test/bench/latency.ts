import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isInstalled } from '../support/peers.ts';
import { median, percentile, rounded } from './figures.ts';
import { slowSyncEnv } from './fleet/wake.ts';
import { measure, type Times } from './latency/measure.ts';
import { type Site, startMosquitto, startServe } from './latency/sites.ts';
import { FLAG, readOptions, refuse, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const HELP = `npm run bench -- latency [OPTIONS]

A motion sensor reports, beside 25 devices that each report once a second at QoS 1. Times its PUBACK, a subscriber on the same and on
another broker, $readings, and an automation's command to a plug. The peer is Mosquitto, bridged, with a one-line rule; its PUBACK is
not durable. Run npm run build first; needs mosquitto and a quiet machine. Exits with 1 if a goal is missed.

  --nodes N         1 or 2 (default)
  --qos0            the sensor publishes at QoS 0 instead of 1
  --low-wear        run the nodes with wear: low
  --sync-delay MS   also run Lattice with each sync delayed by this long; needs cc
  --against DIR     also run the built checkout in this folder, such as an earlier release
  --quick           8 events instead of 18
  --json            end with one line of JSON
  --help            show this text

Examples:
  $ npm run bench -- latency
  $ npm run bench -- latency --nodes 1 --qos0 --sync-delay 30`;

const options = readOptions(HELP, {
  nodes: TEXT,
  qos0: FLAG,
  'low-wear': FLAG,
  'sync-delay': TEXT,
  against: TEXT,
  quick: FLAG,
});
const nodes = wholeNumber('nodes', options.nodes, 2);
const syncDelayMs = wholeNumber('sync-delay', options['sync-delay'], 0);
const wear = options['low-wear'] ? 'low' : 'normal';
const otherEntry = options.against && join(options.against, 'bin/lattice.js');
if (nodes > 2) refuse('--nodes takes 1 or 2.');
if (otherEntry && !existsSync(otherEntry)) refuse(`--against needs a checkout, but there is no ${otherEntry}.`);
for (const program of syncDelayMs > 0 ? ['mosquitto', 'cc'] : ['mosquitto'])
  if (!isInstalled(program)) refuse(`It needs ${program}: see CONTRIBUTING.md.`);
/** An automation that switches 20 times in a minute is stopped. */
const load = { events: options.quick ? 8 : 18, qos: options.qos0 ? 0 : 1 } as const;
const P95_MS_MAX = wear === 'low' ? 1_000 : 25;
const AWAITED = ['other broker', '$readings', 'command'];

await runIn(tmpdir(), 'bench-latency', async (parent) => {
  const systems: Record<string, (folder: string) => Promise<Site>> = {
    serve: (folder) => startServe(folder, { nodes, wear }),
    mosquitto: (folder) => startMosquitto(folder, nodes),
    ...(otherEntry && { against: (folder) => startServe(folder, { nodes, wear, entry: otherEntry }) }),
    ...(syncDelayMs > 0 && {
      'slow syncs': (folder) => startServe(folder, { nodes, wear, env: slowSyncEnv(folder, syncDelayMs) }),
    }),
  };
  const figures: OwnFigure[] = [];
  for (const [system, start] of Object.entries(systems)) {
    process.stderr.write(`Measuring ${system}…\n`);
    const site = await start(mkdtempSync(join(parent, 'site-')));
    figures.push(...figuresOf(system, await measure(site, load).finally(() => site.stop())));
  }
  tellFigures('latency', figures, options.json, { nodes, wear, ...load });
});

function figuresOf(system: string, times: Times): OwnFigure[] {
  return Object.entries(times).flatMap(([path, all]) => {
    const p95 = rounded(percentile(all, 0.95), 1);
    const goal = system === 'serve' && AWAITED.includes(path) ? `< ${P95_MS_MAX}` : '';
    return [
      figureOf(`${system}: ${path}, median`, rounded(median(all), 1), 'ms'),
      figureOf(`${system}: ${path}, p95`, p95, 'ms', goal, goal === '' || p95 < P95_MS_MAX),
    ];
  });
}
