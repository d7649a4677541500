import { execFile } from 'node:child_process';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Figure, median, type Ratio, ratioOf, rounded } from './figures.ts';
import { checkCases, FLAG, readOptions, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';
import type { ApartResult } from './state/apart.ts';
import { type HealingResult, measureHealing } from './state/healing.ts';
import { LIBRARIES, type Library } from './state/libraries.ts';
import type { SizeResult } from './state/size.ts';

/* Measures resynchronising two diverged replicas against Yjs, Automerge and Loro, and the state's scaling. See --help. */
const UPDATES = [20, 100];
const BYTES_MAX = 75_000;
const MERGE_MS_MAX = 20;
const FLAT_MAX = 1.25;
const HEALED_MS_MAX = 2_000;
const RESIDENT_MB_MAX = 400;
const UPDATE_US_MAX = 10;
const STALL_MS_MAX = 20;
const WHOLE = { rounds: 3, merges: 5 };
const QUICK = { rounds: 1, merges: 3 };
const CASES = ['apart', 'healing', 'size'] as const;

const HELP = `npm run bench -- state [OPTIONS]

apart    Two replicas of 1,000 devices with 8 fields that part, and meet after 20 and after 100 updates of each device on either side: the
         bytes from one to the other (deflated), the time to merge them, and what the two take in memory. The same with Yjs, Automerge and
         Loro, in turn, each in a process of its own. An update sets one field to a new value with two decimals.
healing  Three gateways' states as processes, one cut off while both sides write; from the mending of the network until all have the same.
size     A state of 100,000 devices: memory, the time of an update, and how long a checkpoint keeps everything else waiting.

Ends with code 1 when a goal is missed, with 2 when it cannot run. A whole run takes some four minutes.

  --quick       ends in 45 s: one round, Automerge only with the fewer updates
  --case NAME   only this case (${CASES.join(', ')}); may be given several times
  --rounds N    rounds of the first case (default: ${WHOLE.rounds})
  --json        ends in one line of figures
  --help        this text

Examples:
  $ npm run bench -- state --quick
  $ npm run bench -- state --case size
  $ npm run bench -- state --json | tail -1`;

/** A figure with an optional peer value. */
type StateFigure = Omit<Figure, 'peer'> & { peer: number | null };

const worstBytes = ({ bytesLeftToRight, bytesRightToLeft }: ApartResult): number =>
  Math.max(bytesLeftToRight, bytesRightToLeft);

const KINDS: [
  name: string,
  unit: string,
  digits: number,
  value: (result: ApartResult) => number,
  goal: number | undefined,
][] = [
  ['bytes, the greater of both ways', 'B', 0, worstBytes, BYTES_MAX],
  ['merge', 'ms', 2, ({ mergeMs }) => mergeMs, MERGE_MS_MAX],
  ['memory of both', 'MB', 0, ({ residentMb }) => residentMb, undefined],
];

const run = promisify(execFile);
const options = readOptions(HELP, { quick: FLAG, case: TEXTS, rounds: TEXT });
const usual = options.quick ? QUICK : WHOLE;
const rounds = wholeNumber('rounds', options.rounds, usual.rounds);
checkCases(options.case, CASES);
await runIn(tmpdir(), 'bench-state', measureAll);

async function measureAll(folder: string): Promise<void> {
  const wanted = options.case ?? CASES;
  process.stdout.write(
    `Load of the machine: ${loadavg()
      .map((load) => load.toFixed(2))
      .join(', ')}.\n`,
  );
  const figures: StateFigure[] = [];
  const add = (...more: StateFigure[]): void => {
    for (const figure of more) process.stdout.write(line(figure));
    figures.push(...more);
  };
  if (wanted.includes('apart')) add(...(await apartFigures(rounds, usual.merges)));
  if (wanted.includes('healing')) {
    for (const updates of options.quick ? [100] : UPDATES) add(healingFigure(await measureHealing(folder, updates)));
  }
  if (wanted.includes('size')) add(...sizeFigures(await child<SizeResult>('size.ts', [])));
  if (options.json) process.stdout.write(`${JSON.stringify({ bench: 'state', figures })}\n`);
  process.exit(figures.every(({ ok }) => ok) ? 0 : 1);
}

async function apartFigures(rounds: number, merges: number): Promise<StateFigure[]> {
  const results = new Map<string, ApartResult[]>();
  for (let round = 0; round < rounds; round++) {
    for (const updates of UPDATES) {
      for (const library of LIBRARIES) {
        // With --quick, run Automerge only with the fewest updates, since the larger case alone takes a minute.
        if (options.quick && library === 'automerge' && updates !== UPDATES[0]) continue;
        const name = `${library} ${updates}`;
        const result = await child<ApartResult>('apart.ts', [
          library,
          String(updates),
          library === 'automerge' ? '1' : String(merges),
        ]);
        results.set(name, [...(results.get(name) ?? []), result]);
      }
    }
  }
  const of = (library: Library, updates: number): ApartResult[] => results.get(`${library} ${updates}`) ?? [];
  const figures: StateFigure[] = [];
  for (const updates of UPDATES) {
    const ours = of('lattice', updates);
    const what = `apart for ${updates} updates`;
    for (const [name, unit, digits, value, goal] of KINDS) {
      const own = statistic(value)(ours);
      figures.push({
        name: `${what}: ${name}`,
        value: rounded(own, digits),
        unit,

        goal: goal === undefined ? '' : `<= ${goal}`,
        ok: goal === undefined || own <= goal,
        peer: null,
        ratio: null,
      });
      for (const library of LIBRARIES) {
        if (library === 'lattice') continue;
        const peers = of(library, updates);
        if (peers.length === 0) continue;
        figures.push({
          name: `${what}: ${name}, beside ${library}`,
          value: rounded(own, digits),
          unit,
          goal: '',
          ok: true,
          peer: rounded(statistic(value)(peers), digits),
          ratio: ratioOf(ours, peers, statistic(value)),
        });
      }
    }
  }
  const [few, many] = UPDATES.map((updates) => statistic(worstBytes)(of('lattice', updates))) as [number, number];
  const growth = many / few;
  figures.push({
    name: 'bytes after 100 updates to those after 20',
    value: rounded(growth, 2),
    unit: 'times',
    goal: `<= ${FLAT_MAX}`,
    ok: growth <= FLAT_MAX,
    peer: null,
    ratio: null,
  });
  return figures;
}

function statistic(value: (result: ApartResult) => number): (results: readonly ApartResult[]) => number {
  return (results) => median(results.map(value));
}

function healingFigure({ convergedMs, updatesPerDevice }: HealingResult): StateFigure {
  return atMost(`healed after ${updatesPerDevice} updates: all three the same`, convergedMs, 'ms', 0, HEALED_MS_MAX);
}

function sizeFigures(size: SizeResult): StateFigure[] {
  const what = `100,000 devices, ${size.entries.toLocaleString('en')} values`;
  return [
    atMost(`${what}: resident`, size.residentMb, 'MB', 0, RESIDENT_MB_MAX),
    atMost(`${what}: an update, mean`, size.updateUsMean, 'µs', 2, UPDATE_US_MAX),
    atMost(`${what}: an update, p99`, size.updateUsP99, 'µs', 2),
    atMost(`${what}: a checkpoint keeps others waiting`, size.stallMs, 'ms', 1, STALL_MS_MAX),
    atMost(`${what}: a checkpoint takes`, size.checkpointMs, 'ms', 0),
    atMost(`${what}: a checkpoint's size`, size.checkpointMb, 'MB', 1),
    atMost(`${what}: read at a start`, size.openMs, 'ms', 0),
  ];
}

function atMost(name: string, value: number, unit: string, digits: number, goal?: number): StateFigure {
  return {
    name,
    value: rounded(value, digits),
    unit,
    goal: goal === undefined ? '' : `<= ${goal}`,
    ok: goal === undefined || value <= goal,
    peer: null,
    ratio: null,
  };
}

async function child<T>(file: string, args: string[]): Promise<T> {
  const path = join(import.meta.dirname, 'state', file);
  const { stdout } = await run(process.execPath, ['--expose-gc', path, ...args], { maxBuffer: 2 ** 20 });
  return JSON.parse(stdout.trim().split('\n').at(-1) as string);
}

function line({ name, value, unit, goal, ok, peer, ratio }: StateFigure): string {
  const beside = peer === null ? '' : `beside ${peer} ${unit}  ${describe(ratio)}`;
  return `${ok ? ' ' : '✗'} ${name.padEnd(62)}${String(value).padStart(10)} ${unit.padEnd(6)}${beside}${goal}\n`;
}

function describe(ratio: Ratio | null): string {
  return ratio === null ? '' : `${ratio.median.toFixed(2)} (${ratio.min.toFixed(2)} to ${ratio.max.toFixed(2)})`;
}
