import { median } from '../figures.ts';
import { AUTHORIZATION, type Contender, DATABASE } from './contenders.ts';
import { type DataSpec, endS, START_S } from './data.ts';

const HOUR_S = 3_600;
const WARM_UP: Extent = { rounds: 30, ms: 400 };

/** Minimum rounds and duration of a measurement. Fast queries need more rounds, because their times are noisy. */
export interface Extent {
  rounds: number;
  ms: number;
}

/** Typical dashboard queries over data that starts at START_S. */
export function queriesOver(data: DataSpec): { name: string; q: string }[] {
  const from = data.measurement;
  const end = endS(data);
  const all = `time >= ${START_S}s AND time < ${end}s`;
  const last = `time >= ${Math.max(START_S, end - HOUR_S)}s AND time < ${end}s`;
  const one = "device = 'mote-7'";
  const t = 'temperature';
  return [
    { name: '1 min mean of all', q: `SELECT mean(${t}) FROM ${from} WHERE ${all} GROUP BY time(1m)` },
    { name: '1 min mean of one device', q: `SELECT mean(${t}) FROM ${from} WHERE ${one} AND ${all} GROUP BY time(1m)` },
    { name: 'last hour of one device', q: `SELECT ${t} FROM ${from} WHERE ${one} AND ${last}` },
    {
      name: 'hourly range by room',
      q: `SELECT min(${t}), max(${t}) FROM ${from} WHERE ${all} GROUP BY time(1h), room`,
    },
    { name: 'latest of each device', q: `SELECT last(${t}) FROM ${from} GROUP BY device` },
    { name: 'number of points', q: `SELECT count(${t}) FROM ${from}` },
    {
      name: '95th percentile of the last hour',
      q: `SELECT percentile(${t}, 95) FROM ${from} WHERE ${last} GROUP BY time(5m)`,
    },
    {
      name: 'rate of change of one device',
      q: `SELECT derivative(mean(${t}), 1m) FROM ${from} WHERE ${one} AND ${all} GROUP BY time(5m)`,
    },
    { name: 'scatter by room', q: `SELECT stddev(${t}) FROM ${from} WHERE ${last} GROUP BY time(10m), room` },
    { name: 'names of the devices', q: `SHOW TAG VALUES FROM ${from} WITH KEY = device` },
  ];
}

/** Each contender's median time to the last response byte, in ms. The contenders alternate. */
export async function measureQuery(q: string, contenders: readonly Contender[], extent: Extent): Promise<number[]> {
  const times = contenders.map((): number[] => []);
  const answers: Shape[] = [];
  // Warm-up rounds fill the caches and trigger JIT compilation.
  const warmUntilMs = performance.now() + WARM_UP.ms;
  let warmUps = 0;
  let untilMs = Number.POSITIVE_INFINITY;
  for (let round = 0; round < extent.rounds || performance.now() < untilMs;) {
    const isWarmUp = warmUps === 0 || (warmUps < WARM_UP.rounds && performance.now() < warmUntilMs);
    if (isWarmUp) warmUps++;
    else if (round++ === 0) untilMs = performance.now() + extent.ms;
    for (const [at, contender] of contenders.entries()) {
      const startMs = performance.now();
      const answer = await ask(contender, q);
      if (!isWarmUp) (times[at] as number[]).push(performance.now() - startMs);
      else answers.push(shapeOf(answer));
    }
  }
  const [first, ...rest] = answers as [Shape, ...Shape[]];
  const other = rest.find((answer) => !isAlike(first, answer));
  if (other !== undefined) {
    throw new Error(`The answers to ${q} differ: ${JSON.stringify(first)} and ${JSON.stringify(other)}`);
  }
  return times.map(median);
}

async function ask({ url }: Contender, q: string): Promise<string> {
  const parameters = new URLSearchParams({ q, db: DATABASE, epoch: 'ms' });
  const response = await fetch(`${url}/query?${parameters}`, { headers: { authorization: AUTHORIZATION } });
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(`${q}: ${text.slice(0, 500)}`);
  return text;
}

/** A summary of a response, to check that the contenders agree. */
interface Shape {
  series: number;
  rows: number;
  last: unknown;
}

function shapeOf(answer: string): Shape {
  const series = (JSON.parse(answer) as { results: { series?: { values: unknown[][] }[] }[] }).results[0]?.series ?? [];
  const rows = series.reduce((sum, { values }) => sum + values.length, 0);
  return { series: series.length, rows, last: series.at(-1)?.values.at(-1)?.at(-1) };
}

/** Allows for rounding, since a sum depends on the order of addition. */
function isAlike(one: Shape, other: Shape): boolean {
  const isSame =
    typeof one.last === 'number' && typeof other.last === 'number'
      ? Math.abs(one.last - other.last) <= Math.abs(one.last) * 1e-9
      : one.last === other.last;
  return isSame && one.series === other.series && one.rows === other.rows;
}
