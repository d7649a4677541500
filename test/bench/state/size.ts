/** Measures a gateway's state of 100,000 devices, in its own process. Prints one line of JSON. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pino from 'pino';
import { systemRandom } from '../../../core/base/random/index.ts';
import { HlcClock, systemClock } from '../../../core/base/time/index.ts';
import { SharedState } from '../../../gateway/cluster/crdt/index.ts';
import { percentile } from '../figures.ts';

export interface SizeResult {
  entries: number;
  residentMb: number;
  updateUsMean: number;
  updateUsP99: number;
  checkpointMs: number;
  checkpointMb: number;
  /** The longest event-loop stall during a checkpoint. */
  stallMs: number;
  openMs: number;
}

const DEVICES = 100_000;
const METRICS = ['temperature', 'humidity', 'co2', 'battery'];
const UPDATES = 200_000;

const directory = mkdtempSync(join(process.argv[2] ?? tmpdir(), 'lattice-bench-state-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));

const before = residentMb();
let shared = await open();
for (let device = 0; device < DEVICES; device++) {
  const key = `north/device-${device}`;
  for (const metric of METRICS) write(key, `=m.${metric}`, reading(device));
  write(key, '=seen', Date.now());
  write(key, '=availability', 'online');
  write(key, '=meta', { name: `device-${device}`, model: 'climate sensor', manufacturer: 'maker', software: '1.0.0' });
  if (device % 1_000 === 0) await new Promise(setImmediate);
}
await shared.durable(shared.state.vector(), 120_000);
const resident = residentMb() - before;

const times: number[] = [];
for (let update = 0; update < UPDATES; update++) {
  const device = (update * 7_919) % DEVICES;
  const key = `north/device-${device}`;
  const startMs = performance.now();
  write(key, '=m.temperature', reading(update));
  times.push((performance.now() - startMs) * 1_000);
  if (update % 1_000 === 0) await new Promise(setImmediate);
}
await shared.durable(shared.state.vector(), 120_000);

const checkpoint = await stallOf(() => shared.checkpoint());
const { entries, checkpointBytes } = shared.sizes;
await shared.stop();
const startMs = performance.now();
shared = await open();
const openMs = performance.now() - startMs;
const result: SizeResult = {
  entries,
  residentMb: resident,
  updateUsMean: times.reduce((sum, each) => sum + each, 0) / times.length,
  updateUsP99: percentile(times, 0.99),
  checkpointMs: checkpoint.tookMs,
  checkpointMb: checkpointBytes / 2 ** 20,
  stallMs: checkpoint.stallMs,
  openMs,
};
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit();

async function open(): Promise<SharedState> {
  const opened = await SharedState.open({
    site: 'north',
    name: 'gateway-1',
    directory,
    clock: systemClock,
    random: systemRandom(),
    log: pino({ level: 'silent' }),
    hlc: new HlcClock({ clock: systemClock }),
    link: { send: () => {} },
    flushIntervalMs: 50,
    pullIntervalMs: 2_000,
    docsMax: 250_000,
    isAgreed: () => true,
  });
  opened.start();
  return opened;
}

function write(key: string, leaf: string, value: Parameters<SharedState['write']>[1]): void {
  shared.write({ collection: 'device', key, leaf }, value);
}

function reading(seed: number): number {
  return ((seed * 2_654_435_761) % 4_000) / 100;
}

function residentMb(): number {
  globalThis.gc?.();
  return process.memoryUsage().rss / 2 ** 20;
}

async function stallOf(work: () => Promise<unknown>): Promise<{ tookMs: number; stallMs: number }> {
  let isDone = false;
  let stallMs = 0;
  let lastMs = performance.now();
  const look = (): void => {
    const nowMs = performance.now();
    stallMs = Math.max(stallMs, nowMs - lastMs);
    lastMs = nowMs;
    if (!isDone) setImmediate(look);
  };
  look();
  const beganMs = performance.now();
  await work();
  isDone = true;
  return { tookMs: performance.now() - beganMs, stallMs };
}
