import { tmpdir } from 'node:os';
import { isInstalled } from '../support/peers.ts';
import { residentBytes } from './broker/proc.ts';
import { type Figure, rounded } from './figures.ts';
import { FLAG, readOptions, refuse, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import { type Contender, startInfluxd, startLattice, startVictoriaMetrics } from './store/contenders.ts';
import { bodies, type DataSpec } from './store/data.ts';
import { type Extent, measureQuery, queriesOver } from './store/queries.ts';
import { measureWrites, TWO_CONNECTIONS, titleOf, WRITE_CASES, writeAll } from './store/writes.ts';

/* Benchmarks the embedded store against Debian's influxd with the same writes and queries. See --help. */
const MILLION = 1_000_000;
/** Goal for the write rate, as a multiple of influxd's. */
const WRITE_GOAL = 1.5;
/** Goal as a fraction of the write rate of VictoriaMetrics, which does not sync. */
const VICTORIA_GOAL = 0.8;
const MEAN_GOAL_MS = 120;

const WHOLE = { points: [2 * MILLION, 20 * MILLION], scale: 1, extent: { rounds: 5, ms: 1_500 } };
const QUICK = { points: [MILLION / 2], scale: 0.2, extent: { rounds: 3, ms: 0 } };
const DEVICES = 1_000;
const BATCH = 5_000;
/** Request bodies generated at a time, since 20 million points do not fit in memory as text. */
const PIECE_BODIES = 100;
const TELL_EVERY_MS = 10_000;

const HELP = `npm run bench -- store [OPTIONS]

Compares the embedded store with Debian's influxd on this machine: points written per second by size of batch and number of
series, each answered when it is synced; bytes per point on disk, once everything is packed; memory; and how long ten
questions of dashboards take over HTTP. Also compares the write rate with Debian's VictoriaMetrics, which answers before it
syncs: batches of 5,000 on two connections. Ends with code 1 when a goal is missed, with 2 when it cannot run. A whole run takes
some 15 minutes.

  --quick          ends in 45 s: fewer cases, ${QUICK.points[0]?.toLocaleString('en')} points
  --points N       points of the data that is asked, as often as wanted (default: 2000000 and 20000000)
  --only PART      writes, queries or victoria
  --data DIR       where the stores keep their data; it decides how long a sync takes (default: ${tmpdir()})
  --json           ends in one line of figures
  --help           this text

Examples:
  $ npm run bench -- store --quick
  $ npm run bench -- store --only queries --points 2000000
  $ npm run bench -- store --json --data /mnt/ssd | tail -1`;

const options = readOptions(HELP, {
  quick: FLAG,
  points: TEXTS,
  only: TEXT,
  data: { ...TEXT, default: tmpdir() },
});
const sizes = options.points?.map((each) => wholeNumber('points', each, 0));
if (sizes?.some((each) => each < DEVICES)) refuse(`--points takes whole numbers from ${DEVICES} on.`);
if (options.only !== undefined && !['writes', 'queries', 'victoria'].includes(options.only)) {
  refuse('--only takes writes, queries or victoria.');
}
if (!isInstalled('influxd')) refuse('influxd is missing: apt-get install influxdb');
const hasPart = (part: string): boolean => (options.only ?? part) === part;
if (hasPart('victoria') && !isInstalled('victoria-metrics')) {
  refuse('victoria-metrics is missing: apt-get install victoria-metrics');
}
await runIn(options.data, 'bench-store', async (folder) => {
  const contenders = [await startLattice(folder), await startInfluxd(folder)];
  await compare(contenders, folder);
});

async function compare(contenders: readonly Contender[], folder: string): Promise<void> {
  const { points: usual, scale, extent } = options.quick ? QUICK : WHOLE;
  const figures: Figure[] = [];
  const add = (figure: Figure): void => {
    figures.push(figure);
    const { name, value, peer, unit, ok, goal } = figure;
    const verdict = goal === '' ? '' : ok ? 'reached' : `MISSED: ${goal}`;
    process.stdout.write(`${name.padEnd(52)}${text(value)}${text(peer)} ${unit.padEnd(9)} ${verdict}\n`);
  };
  process.stdout.write(`${''.padEnd(52)}${'Lattice'.padStart(12)}${'influxd'.padStart(12)}\n`);
  add(figureOf('memory, empty', 'MB', contenders.map(residentMb), (ours) => ours <= 120, 'at most 120 MB'));
  if (hasPart('writes')) {
    for (const the of WRITE_CASES.filter(({ isQuick }) => isQuick || !options.quick)) {
      const speeds = await measureWrites(the, contenders, scale);
      const isFast = (ours: number, peer: number): boolean => ours >= WRITE_GOAL * peer;
      add(figureOf(`write, ${titleOf(the)}`, 'points/s', speeds, isFast, `${WRITE_GOAL} times as many`));
    }
    add(figureOf('memory, after the writes', 'MB', contenders.map(residentMb)));
  }
  if (hasPart('queries')) {
    for (const points of sizes ?? usual) await ask(contenders, points, extent, add);
  }
  if (hasPart('victoria')) {
    const pair = [contenders[0] as Contender, await startVictoriaMetrics(folder)];
    process.stdout.write(`\n${''.padEnd(52)}${'Lattice'.padStart(12)}${'Victoria'.padStart(12)}\n`);
    // Write three times as many points, because a round of the usual size lasts only a fraction of a second.
    const speeds = await measureWrites(TWO_CONNECTIONS, pair, 3 * scale);
    const isFast = (ours: number, peer: number): boolean => ours >= VICTORIA_GOAL * peer;
    const name = 'write, 2 connections, against VictoriaMetrics';
    add(figureOf(name, 'points/s', speeds, isFast, `${VICTORIA_GOAL} times as many`));
  }
  const missed = figures.filter(({ ok }) => !ok);
  const goals = figures.filter(({ goal }) => goal !== '').length;
  process.stdout.write(`\n${goals - missed.length} of ${goals} figures with a goal reach it.\n`);
  if (options.json) process.stdout.write(`${JSON.stringify({ bench: 'store', figures })}\n`);
  if (missed.length > 0) process.exitCode = 1;
}

/** Writes a fresh data set, compacts it, and times the queries. */
async function ask(
  contenders: readonly Contender[],
  points: number,
  extent: Extent,
  add: (figure: Figure) => void,
): Promise<void> {
  const data: DataSpec = { measurement: `reading_${points}`, devices: DEVICES, points, batch: BATCH };
  const label = `${(points / MILLION).toLocaleString('en')} M points`;
  const isLess = (ours: number, peer: number): boolean => ours <= peer;
  const before = await Promise.all(contenders.map((contender) => contender.settledBytes()));
  for (const contender of contenders) await load(contender, data, label);
  const after = await Promise.all(contenders.map((contender) => contender.settledBytes()));
  const each = after.map((bytes, at) => (bytes - (before[at] as number)) / points);
  add(figureOf(`on disk, ${label}`, 'bytes/pt', each, isLess, 'at most as many'));
  for (const [at, { name, q }] of queriesOver(data).entries()) {
    const times = await measureQuery(q, contenders, extent);
    const isMean = at === 0 && points <= 2 * MILLION;
    const isWell = (ours: number, peer: number): boolean => ours <= peer && (!isMean || ours < MEAN_GOAL_MS);
    const goal = `at most as long${isMean ? ` and below ${MEAN_GOAL_MS} ms` : ''}`;
    add(figureOf(`${label}: ${name}`, 'ms', times, isWell, goal));
  }
  add(figureOf(`memory, after ${label}`, 'MB', contenders.map(residentMb)));
}

async function load(contender: Contender, data: DataSpec, label: string): Promise<void> {
  let piece: Buffer[] = [];
  let written = 0;
  let toldMs = performance.now();
  const flush = async (): Promise<void> => {
    await writeAll(contender, piece, 1);
    written += piece.length * data.batch;
    piece = [];
    if (performance.now() - toldMs < TELL_EVERY_MS) return;
    toldMs = performance.now();
    process.stderr.write(`${label} to ${contender.name}: ${Math.round((100 * written) / data.points)}%\n`);
  };
  for (const body of bodies(data)) {
    piece.push(body);
    if (piece.length === PIECE_BODIES) await flush();
  }
  await flush();
}

function figureOf(
  name: string,
  unit: string,
  [ours = 0, peer = 0]: readonly number[],
  isReached?: (ours: number, peer: number) => boolean,
  goal = '',
): Figure {
  const ratio = peer === 0 ? null : rounded(ours / peer, 3);
  return {
    name,
    value: rounded(ours, 2),
    unit,
    goal,
    ok: isReached?.(ours, peer) ?? true,
    peer: rounded(peer, 2),
    ratio: ratio === null ? null : { median: ratio, min: ratio, max: ratio },
  };
}

function residentMb({ pid }: Contender): number {
  return residentBytes(pid) / MILLION;
}

function text(value: number): string {
  return (value >= 100 ? Math.round(value).toLocaleString('en') : value.toFixed(1)).padStart(12);
}
