import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isInstalled } from '../support/peers.ts';
import { type Footprint, measureFootprint } from './footprint/measure.ts';
import { startLattice } from './ingest/lattice.ts';
import { nodeRedFolder } from './ingest/node-red.ts';
import { startPeer } from './ingest/peer.ts';
import type { Side } from './ingest/side.ts';
import { checkCases, FLAG, readOptions, refuse, runIn, TEXT, TEXTS } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

/* Memory, CPU and disk writes of a small installation. See --help. */
const DEVICES = 25;
const FULL = { warmUpMs: 15_000, measureMs: 60_000 };
const QUICK = { warmUpMs: 3_000, measureMs: 10_000 };
const SMALL = { brokers: 1, gateways: 1 };
const DEMO = { brokers: 2, gateways: 3 };
const LOW_WEAR = { broker: { wear: 'low' }, gateway: { buffer: { wear: 'low' } } };

interface Case {
  start: (folder: string) => Promise<Side>;
  devices: number;
  /** Target for disk writes, as a share of the peer's. */
  writeShareMax?: number;
  cpuPercentMax?: number;
  /** Target for CPU, as a share of the peer's. */
  cpuShareMax?: number;
  pssMbMax?: number;
  /** Target for the time until the system is ready, on its first start in an empty folder. */
  readyMsMax?: number;
}

const SERVE = { start: (folder: string) => startLattice('serve', { folder }), pssMbMax: 180 };
const CASES: Record<string, Case> = {
  peer: { start: async (folder) => startPeer(join(folder, 'peer'), await nodeRedFolder(say)), devices: DEVICES },
  serve: { ...SERVE, devices: DEVICES, writeShareMax: 1, cpuShareMax: 1, readyMsMax: 2_000 },
  'serve-10x': { ...SERVE, devices: 10 * DEVICES },
  small: { start: (folder) => startLattice(SMALL, { folder }), devices: DEVICES, writeShareMax: 1 },
  'low-wear': {
    start: (folder) => startLattice(SMALL, { folder, settings: LOW_WEAR }),
    devices: DEVICES,
    writeShareMax: 0.2,
  },
  demo: { start: (folder) => startLattice(DEMO, { folder }), devices: DEVICES },
  idle: { start: (folder) => startLattice(DEMO, { folder }), devices: 0, cpuPercentMax: 5 },
};

const HELP = `npm run bench -- footprint [OPTIONS]

Measures memory (PSS), CPU and disk writes while ${DEVICES} devices each publish one reading a second at QoS 1. Memory and CPU cover every
server process, but not the devices. Writes are those of the whole disk, so run it on a quiet machine. Linux only.
Exits with 1 if a target is missed, and with 2 if it cannot run.

  peer       Mosquitto, Node-RED and InfluxDB, as in the ingest benchmark
  serve      lattice serve; run npm run build first
  serve-10x  the same with ten times the devices
  small      lattice up with one broker and one gateway
  low-wear   the same with wear: low
  demo       lattice up with two brokers and three gateways
  idle       the same without devices

  --quick       measure each case for ${QUICK.measureMs / 1_000} s instead of ${FULL.measureMs / 1_000} s
  --case NAME   run only this case; repeatable
  --data DIR    a folder on the disk to measure (default: ${tmpdir()})
  --json        end with one line of JSON
  --help        show this text

Examples:
  $ npm run bench -- footprint --quick
  $ npm run bench -- footprint --case small --case low-wear --data /mnt/sd`;

const options = readOptions(HELP, { quick: FLAG, case: TEXTS, data: { ...TEXT, default: tmpdir() } });
checkCases(options.case, Object.keys(CASES));
const chosen = options.case ?? Object.keys(CASES);
if (chosen.includes('peer') && !(isInstalled('mosquitto') && isInstalled('influxd'))) {
  refuse('The peer needs mosquitto and influxd: see CONTRIBUTING.md, or choose other cases with --case.');
}
await runIn(options.data, 'bench-footprint', async (folder) => {
  const figures: OwnFigure[] = [];
  let peer: Footprint | undefined;
  for (const [name, spec] of Object.entries(CASES)) {
    if (!chosen.includes(name)) continue;
    say(`Measuring ${name} …`);
    const startMs = performance.now();
    const side = await spec.start(folder);
    const readyMs = Math.round(performance.now() - startMs);
    const { readyMsMax } = spec;
    if (readyMsMax) figures.push(figureOf(`${name}: ready`, readyMs, 'ms', `<= ${readyMsMax}`, readyMs <= readyMsMax));
    const load = { folder, devices: spec.devices, ...(options.quick ? QUICK : FULL) };
    const footprint = await measureFootprint(side, load).finally(() => side.stop());
    if (name === 'peer') peer = footprint;
    figures.push(...figuresOf(name, spec, footprint, peer));
  }
  tellFigures('footprint', figures, options.json);
});

function figuresOf(name: string, spec: Case, own: Footprint, peer: Footprint | undefined): OwnFigure[] {
  const figure = (what: string, value: number, unit: string, max?: number): OwnFigure =>
    figureOf(`${name}: ${what}`, value, unit, max === undefined ? '' : `<= ${max}`, value <= (max ?? value));
  const writtenMax = peer && spec.writeShareMax && Math.round(peer.writtenKbPerS * spec.writeShareMax);
  const cpuMax = peer && spec.cpuShareMax && peer.cpuPercent * spec.cpuShareMax;
  return [
    figure('memory (PSS)', own.pssMb, 'MB', spec.pssMbMax),
    figure('CPU', own.cpuPercent, '% of a core', spec.cpuPercentMax ?? cpuMax),
    figure('disk writes', own.writtenKbPerS, 'KB/s', writtenMax),
  ];
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
