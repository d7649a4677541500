import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { residentBytes } from './broker/proc.ts';
import { rounded } from './figures.ts';
import { startLattice } from './ingest/lattice.ts';
import { FLAG, readOptions, runIn } from './program.ts';
import { AUTHORIZATION, DATABASE, startInfluxd } from './store/contenders.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const READINGS = 1_000_000;
const ROWS = 3 * READINGS;
const DEVICES = 10;
const LINES_PER_WRITE = 10_000;
const GOAL_MB = 100;
const SETTLE_MS = 3_000;
const SAMPLE_MS = 20;
const LAUNCHER = resolve(import.meta.dirname, '../../bin/lattice.js');

const HELP = `npm run bench -- export [OPTIONS]

Writes ${READINGS.toLocaleString('en')} readings of three metrics to \`lattice serve\`, restarts it, and exports them with \`lattice data export\` in each format.
Measures the time and the added memory: the node's peak RSS (VmHWM) over its RSS before the first export, and the command's peak
over that of an export of three rows. Debian's influxd returns the same readings as CSV, a reading to a row. Exit code 1 when a goal
is missed, 2 when it cannot run.

  --quick       only CSV, and without influxd
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { quick: FLAG });
const startMs = Date.now() - (READINGS / DEVICES) * 60_000;

const peakBytes = (pid: number): number =>
  1_024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 0);
const megabytes = (bytes: number): number => Math.round(bytes / 1e6);
const added = (name: string, bytes: number): OwnFigure =>
  figureOf(name, megabytes(bytes), 'MB', `under ${GOAL_MB}`, megabytes(bytes) < GOAL_MB);

await runIn(tmpdir(), 'bench-export', async (folder) => {
  // Rolling up the loaded history would take more time and memory than the export.
  const settings = { gateway: { jobs: { rollups: 'off', retention: 'off' } } };
  const node = await startLattice('serve', { folder, settings });
  const { store, username, password, dataDir } = node.endpoints;
  await load(store.url, store.db, basicAuthHeader(username, password));
  // The heap that the writes left behind would hide what an export needs.
  const pid = await node.restart();
  await delay(systemClock, SETTLE_MS);
  const output = join(folder, 'export');
  const exportWith = (...flags: string[]) =>
    command(['data', 'export', '--json', '--data', dataDir, '-o', output, ...flags]);
  const beforeBytes = residentBytes(pid);
  const figures = [figureOf('Node: RSS before', megabytes(beforeBytes), 'MB')];
  for (const format of options.quick ? ['csv'] : ['csv', 'ndjson', 'parquet']) {
    const small = await exportWith('--format', format, '--device', 'sensor-0', '--to', String(startMs + 1));
    // Resets the peak: proc_pid_clear_refs(5).
    writeFileSync(`/proc/${pid}/clear_refs`, '5');
    const { rows, seconds, peak } = await exportWith('--format', format);
    if (rows !== ROWS) throw new Error(`The ${format} export has ${rows} of ${ROWS} rows.`);
    figures.push(
      added(`${format}: added to the node`, peakBytes(pid) - beforeBytes),
      added(`${format}: added to the command`, peak - small.peak),
      figureOf(`${format}: peak RSS of the command`, megabytes(peak), 'MB'),
      figureOf(`${format}: time`, rounded(seconds, 1), 's'),
      figureOf(`${format}: file`, megabytes(statSync(output).size), 'MB'),
    );
  }
  await node.stop();
  if (!options.quick) figures.push(...(await measureInfluxd(folder)));
  tellFigures('export', figures, options.json, { rows: ROWS, devices: DEVICES });
});

async function command(args: string[]): Promise<{ rows: number; seconds: number; peak: number }> {
  const startedMs = performance.now();
  const child = spawn(process.execPath, [LAUNCHER, ...args]);
  let peak = 0;
  const sampler = setInterval(() => {
    if (child.exitCode === null) peak = Math.max(peak, peakBytes(child.pid as number));
  }, SAMPLE_MS);
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  clearInterval(sampler);
  if (code !== 0) throw new Error(`lattice data export failed: ${stderr}`);
  return { rows: JSON.parse(stdout).rows, seconds: (performance.now() - startedMs) / 1_000, peak };
}

async function measureInfluxd(folder: string): Promise<OwnFigure[]> {
  const { name, url, pid, stop } = await startInfluxd(folder);
  await load(url, DATABASE, AUTHORIZATION);
  const [beforeBytes, startedMs] = [residentBytes(pid), performance.now()];
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
  const search = new URLSearchParams({ db: DATABASE, q: 'SELECT * FROM reading GROUP BY device', chunked: 'true' });
  const headers = { authorization: AUTHORIZATION, accept: 'application/csv' };
  let lines = 0;
  for await (const chunk of (await fetch(`${url}/query?${search}`, { headers })).body ?? [])
    for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, at + 1)) lines++;
  if (lines < READINGS) throw new Error(`${name} returned ${lines} of ${READINGS} readings.`);
  const figures = [
    figureOf(`${name}, CSV: added to its RSS after the writes`, megabytes(peakBytes(pid) - beforeBytes), 'MB'),
    figureOf(`${name}, CSV: time`, rounded((performance.now() - startedMs) / 1_000, 1), 's'),
  ];
  await stop();
  return figures;
}

/** One reading per device and minute, ending now. */
async function load(url: string, db: string, authorization: string): Promise<void> {
  for (let from = 0; from < READINGS; from += LINES_PER_WRITE) {
    const lines = Array.from({ length: LINES_PER_WRITE }, (_, at) => {
      const [device, minute] = [(from + at) % DEVICES, Math.floor((from + at) / DEVICES)];
      const fields = `temperature=${(((from + at) * 7_919) % 4_000) / 100},humidity=${40 + (minute % 50)},energy=${minute / 100}`;
      return `reading,device=sensor-${device},site=home ${fields} ${startMs + minute * 60_000}`;
    });
    const init = { method: 'POST', headers: { authorization }, body: lines.join('\n') };
    const response = await fetch(`${url}/write?db=${db}&precision=ms`, init);
    if (response.status !== 204) throw new Error(`${url} refused a write: ${await response.text()}`);
  }
}
