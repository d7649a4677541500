import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delay, systemClock } from '../../core/base/time/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { rounded } from './figures.ts';
import { endWithParent } from './processes.ts';
import { FLAG, readOptions, runIn } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

/* Measures completeness, latency and memory of a local mesh with a thousand devices. See --help. */
const DEVICES = 1_000;
const DURATION_S = { whole: 60, quick: 15 };
/** Seconds allowed for the devices to start, which they do gradually. */
const START_S = 12;
const STORED_MS_MAX = 2_000;
const START_MS_MAX = 20_000;
const STOP_MS_MAX = 5_000;
const RESIDENT_MB_MAX = 250;
const SAMPLE_MS = 1_000;
const BYTES_PER_MB = 1024 * 1024;

const HELP = `npm run bench -- mesh [OPTIONS]

A mesh as \`lattice up\` makes it, and ${DEVICES.toLocaleString('en')} devices with a reading a second each, on this machine: whether all are stored, how soon, and how much
memory each process takes; also the time to start and to stop.
Ends with code 1 when a goal is missed, with 2 when it cannot run. A whole run takes a minute and a half.

  --quick        ends in 45 s
  --json         ends in one line of figures
  --help         this text

Examples:
  $ npm run bench -- mesh --quick
  $ npm run bench -- mesh --json | tail -1`;

const options = readOptions(HELP, { quick: FLAG });
const durationS = options.quick ? DURATION_S.quick : DURATION_S.whole;
await runIn(tmpdir(), 'bench-mesh', measure);

async function measure(folder: string): Promise<void> {
  const mesh = await TestMesh.prepare(folder);
  const startMs = await durationOf(() => mesh.up('--no-demo'));
  endWithParent(mesh.pid);
  const processes = pidsOf(mesh.endpoints);
  const samples = new Map<string, number[]>(processes.map(({ name }) => [name, []]));
  let isSending = true;
  const sampling = (async () => {
    while (isSending) {
      await delay(systemClock, SAMPLE_MS);
      for (const { name, pid } of processes) samples.get(name)?.push(residentMb(pid));
      if (process.stderr.isTTY) process.stderr.write(`\r${samples.values().next().value?.length} of ${durationS} s`);
    }
  })();
  const args = ['--devices', String(DEVICES), '--interval-ms', '1000', '--duration-s', String(durationS)];
  const { stdout } = await lattice('sim', '--data', mesh.dataDir, '--json', ...args);
  isSending = false;
  await sampling;
  const sim = JSON.parse(stdout.trim().split('\n').at(-1) ?? '{}');
  const status = await settledStatus(mesh, sim.acknowledged);
  const stopMs = await durationOf(() => mesh.interrupt());
  report(sim, status, samples, { startMs, stopMs });
}

async function durationOf(action: () => Promise<unknown>): Promise<number> {
  const beganMs = systemClock.monotonicMs();
  await action();
  return Math.round(systemClock.monotonicMs() - beganMs);
}

function report(
  sim: { sent: number; acknowledged: number; latencyMs: { p99: number } },
  status: { storeCount: number; gateways: { latencyMs: { p99: number } }[] },
  samples: Map<string, number[]>,
  { startMs, stopMs }: { startMs: number; stopMs: number },
): void {
  const storedP99Ms = Math.max(...status.gateways.map(({ latencyMs }) => latencyMs.p99));
  const sentMin = DEVICES * (durationS - START_S);
  const lost = sim.acknowledged - status.storeCount;
  const figures = [
    figureOf('sent', sim.sent, 'readings', `>= ${sentMin}`, sim.sent >= sentMin),
    figureOf('lost', lost, 'readings', '= 0', lost === 0),
    figureOf('publish to PUBACK p99', sim.latencyMs.p99, 'ms'),
    figureOf('publish to stored p99', storedP99Ms, 'ms', `< ${STORED_MS_MAX}`, storedP99Ms < STORED_MS_MAX),
    figureOf('startup', startMs, 'ms', `< ${START_MS_MAX}`, startMs < START_MS_MAX),
    figureOf('shutdown', stopMs, 'ms', `< ${STOP_MS_MAX}`, stopMs < STOP_MS_MAX),
  ];
  for (const [name, series] of samples) {
    const max = rounded(Math.max(...series), 0);
    const growth = rounded(growthOf(series), 0);
    figures.push(
      figureOf(`resident memory of ${name}, max`, max, 'MB', `< ${RESIDENT_MB_MAX}`, max < RESIDENT_MB_MAX),
      figureOf(`resident memory of ${name}, growth in the last half`, growth, 'MB'),
    );
  }
  tellFigures('mesh', figures, options.json);
}

/** The last quarter's median minus the previous quarter's. */
function growthOf(series: readonly number[]): number {
  const quarter = Math.floor(series.length / 4);
  const median = (part: readonly number[]): number => [...part].sort((a, b) => a - b)[part.length >> 1] ?? 0;
  return median(series.slice(-quarter)) - median(series.slice(-2 * quarter, -quarter));
}

function pidsOf({ brokers, gateways, store }: Endpoints): { name: string; pid: number }[] {
  return [...brokers, ...gateways, { id: 'store', ...store }].map(({ id, pid }) => ({ name: id, pid }));
}

function residentMb(pid: number): number {
  const pages = Number(readFileSync(`/proc/${pid}/statm`, 'latin1').split(' ')[1]);
  return (pages * 4096) / BYTES_PER_MB;
}

async function settledStatus(
  mesh: TestMesh,
  acknowledged: number,
): Promise<{ storeCount: number; gateways: { latencyMs: { p99: number } }[] }> {
  for (let tries = 0; ; tries++) {
    const { stdout } = await lattice('status', '--json', '--data', mesh.dataDir);
    const status = JSON.parse(stdout);
    if (status.storeCount >= acknowledged || tries >= 10) return status;
    await delay(systemClock, 500);
  }
}
