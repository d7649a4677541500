import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { residentBytes } from './broker/proc.ts';
import { rounded } from './figures.ts';
import { startLattice } from './ingest/lattice.ts';
import { FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { AUTHORIZATION, DATABASE, startInfluxd } from './store/contenders.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const POINTS = 950_000;
const LINES_PER_WRITE = 10_000;
const PEAK_GOAL_MB = 450;
const PROBE_INTERVAL_MS = 100;
const SELECT = 'SELECT * FROM sample';
const OPEN_BRACKET = 0x5b;
/** The number of `[` in a response that do not start a row: those of results, series, columns and values. */
const OTHER_BRACKETS = 4;

const HELP = `npm run bench -- queries [OPTIONS]

Writes ${POINTS.toLocaleString('en')} points of three fields to \`lattice serve\`, then runs one and four concurrent \`${SELECT}\` as a
reader, in JSON and not chunked, and counts the rows. Measures the time, the peak RSS of the whole node (VmHWM), and the slowest
of the small queries that are sent meanwhile. Debian's influxd gets the same. Exit code 1 when a goal is missed, 2 when it cannot run.

  --quick       only the four concurrent queries, and without influxd
  --devices N   series that the points are spread over (default: 1000)
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { quick: FLAG, devices: TEXT });
const devices = wholeNumber('devices', options.devices, 1_000);

interface Target {
  name: string;
  pid: number;
  url: string;
  db: string;
  /** The Authorization header values of the writer and the reader. */
  writer: string;
  reader: string;
  peakGoalMb?: number;
}

await runIn(tmpdir(), 'bench-queries', async (folder) => {
  const node = await startLattice('serve', { folder });
  const { store, username, password, reader = { username, password } } = node.endpoints;
  const figures = await measure({
    name: 'Lattice',
    pid: node.pids[0] as number,
    url: store.url,
    db: store.db,
    writer: basicAuthHeader(username, password),
    reader: basicAuthHeader(reader.username, reader.password),
    peakGoalMb: PEAK_GOAL_MB,
  });
  await node.stop();
  if (!options.quick) {
    const influxd = await startInfluxd(folder);
    figures.push(...(await measure({ ...influxd, db: DATABASE, writer: AUTHORIZATION, reader: AUTHORIZATION })));
    await influxd.stop();
  }
  tellFigures('queries', figures, options.json, { points: POINTS, devices });
});

async function measure(target: Target): Promise<OwnFigure[]> {
  const { name, pid, peakGoalMb } = target;
  await load(target);
  const figures = [figureOf(`${name}: RSS before`, Math.round(residentBytes(pid) / 1e6), 'MB')];
  for (const count of options.quick ? [4] : [1, 4]) {
    // Resets the peak: proc_pid_clear_refs(5).
    writeFileSync(`/proc/${pid}/clear_refs`, '5');
    const done = new AbortController();
    const startedMs = performance.now();
    const selects = Promise.all(Array.from({ length: count }, () => countRows(target, SELECT)));
    const [rows, slowestMs] = await Promise.all([selects.finally(() => done.abort()), probe(target, done.signal)]);
    const seconds = (performance.now() - startedMs) / 1_000;
    if (rows.some((one) => one !== POINTS)) throw new Error(`${name} returned ${rows.join(', ')} of ${POINTS} rows.`);
    const peakKib = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]);
    const peakMb = Math.round((peakKib * 1024) / 1e6);
    const goal = peakGoalMb === undefined ? '' : `under ${peakGoalMb}`;
    const title = `${name}, ${count} at once:`;
    figures.push(
      figureOf(`${title} peak RSS`, peakMb, 'MB', goal, peakGoalMb === undefined || peakMb < peakGoalMb),
      figureOf(`${title} time`, rounded(seconds, 1), 's'),
      figureOf(`${title} slowest small query`, Math.round(slowestMs), 'ms'),
    );
  }
  return figures;
}

/** Writes the test data: one point per device every ten seconds, ending now. */
async function load(target: Target): Promise<void> {
  const startMs = Date.now() - Math.ceil(POINTS / devices) * 10_000;
  for (let from = 0; from < POINTS; from += LINES_PER_WRITE) {
    const lines = Array.from({ length: LINES_PER_WRITE }, (_, at) => {
      const [device, seq] = [(from + at) % devices, Math.floor((from + at) / devices)];
      const fields = `temperature=${(((from + at) * 7_919) % 4_000) / 100},humidity=${40 + (seq % 50)},seq=${seq}i`;
      return `sample,device=sensor-${device},site=home ${fields} ${startMs + seq * 10_000 + (device % 10_000)}`;
    });
    const response = await fetch(`${target.url}/write?db=${target.db}&precision=ms`, {
      method: 'POST',
      headers: { authorization: target.writer },
      body: lines.join('\n'),
    });
    if (response.status !== 204) throw new Error(`${target.name} refused a write: ${await response.text()}`);
  }
  // Run one query now, so that the slow password hash of the reader's first login is not measured.
  await countRows(target, `${SELECT} LIMIT 1`);
}

/** Counts the rows of a single-series result without buffering it. */
async function countRows({ url, db, reader }: Target, q: string): Promise<number> {
  const request = get(`${url}/query?${new URLSearchParams({ db, q })}`, { headers: { authorization: reader } });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  let brackets = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    for (let at = chunk.indexOf(OPEN_BRACKET); at >= 0; at = chunk.indexOf(OPEN_BRACKET, at + 1)) brackets++;
  }
  return brackets - OTHER_BRACKETS;
}

/** The slowest time of a small dashboard query, in ms. */
async function probe(target: Target, signal: AbortSignal): Promise<number> {
  let slowestMs = 0;
  while (!signal.aborted) {
    const startedMs = performance.now();
    const rows = await countRows(target, "SELECT last(temperature) FROM sample WHERE device = 'sensor-0'");
    if (rows !== 1) throw new Error(`${target.name} did not answer a small query.`);
    slowestMs = Math.max(slowestMs, performance.now() - startedMs);
    await delay(systemClock, PROBE_INTERVAL_MS, signal);
  }
  return slowestMs;
}
