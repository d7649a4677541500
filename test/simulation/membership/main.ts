/** Measures failure detection over many seeds. See --help. */
import { parseArgs } from 'node:util';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { SCENARIOS, type ScenarioName, simulateMembership } from './index.ts';

const HELP = `Gateways that watch each other, in virtual time.

  npm run simulate:membership -- [options]

  --seeds N        of each scenario, default 20
  --seed S         the first of them, default 1
  --scenario NAME  ${SCENARIOS.join(', ')}; may be given several times, default all
  --gateways N     in place of what the scenario says
  --jobs J         worker threads, default 2
  --json           the result as JSON on standard output
  --help

Prints for each scenario how long a death took to be known to all, how many messages each gateway sent in a second, and how often
somebody was declared dead who lived, in how much virtual time (in partition and faults: who was cut off). Ends with 1 when a seed fails.

Examples:
  $ npm run simulate:membership -- --scenario dead --seeds 500
  $ npm run simulate:membership -- --scenario lossy --seeds 120      # an hour of 100 gateways that lose a fifth of their messages
  $ npm run simulate:membership -- --scenario dead --gateways 200
`;

interface Job {
  scenario: ScenarioName;
  seed: number;
  gateways: number | undefined;
}

interface Done extends Job {
  violation: string | undefined;
  knownMs: number | undefined;
  messagesPerNodePerS: number;
  falseDeaths: number;
  virtualS: number;
}

function simulate(job: Job): Done {
  const { scenario, seed, gateways } = job;
  const changed = gateways === undefined ? {} : { gateways };
  const { violation, knownMs, messagesPerNodePerS, falseDeaths, virtualMs } = simulateMembership({
    seed,
    scenario,
    changed,
  });
  return { ...job, violation, knownMs: knownMs?.last, messagesPerNodePerS, falseDeaths, virtualS: virtualMs / 1_000 };
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '20' },
      seed: { type: 'string', default: '1' },
      scenario: { type: 'string', multiple: true },
      gateways: { type: 'string' },
      jobs: { type: 'string', default: '2' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const wanted = values.scenario ?? [...SCENARIOS];
  const unknown = wanted.find((name) => !(SCENARIOS as readonly string[]).includes(name));
  if (unknown !== undefined) throw new RangeError(`There is no scenario ${unknown}. See --help.`);
  const first = wholeNumber('--seed', values.seed);
  const seeds = wholeNumber('--seeds', values.seeds);
  const gateways = values.gateways === undefined ? undefined : wholeNumber('--gateways', values.gateways);
  const jobs = wanted.flatMap((scenario) =>
    Array.from(
      { length: seeds },
      (_, nth): Job => ({
        scenario: scenario as ScenarioName,
        seed: first + nth,
        gateways,
      }),
    ),
  );
  const done = await runAll(jobs, wholeNumber('--jobs', values.jobs));
  const rows = wanted.map((name) => rowOf(name, done));
  if (values.json) process.stdout.write(`${JSON.stringify({ first, seeds, scenarios: rows })}\n`);
  else process.stdout.write(tableOf(rows));
  return rows.every(({ failed }) => failed.length === 0) ? 0 : 1;
}

function runAll(jobs: Job[], threads: number): Promise<Done[]> {
  const done: Done[] = [];
  const { promise, resolve, reject } = Promise.withResolvers<Done[]>();
  const all = jobs.length;
  let busy = threads;
  const next = (worker: Worker): void => {
    const job = jobs.shift();
    if (job !== undefined) {
      worker.postMessage(job);
      return;
    }
    void worker.terminate();
    if (--busy === 0) resolve(done);
  };
  for (let nth = 0; nth < threads; nth++) {
    const worker = new Worker(new URL(import.meta.url), { workerData: 'membership' });
    worker.on('error', reject);
    worker.on('message', (one: Done) => {
      done.push(one);
      if (process.stderr.isTTY) process.stderr.write(`\r${done.length} of ${all} seeds `);
      next(worker);
    });
    next(worker);
  }
  return promise;
}

function rowOf(scenario: string, done: readonly Done[]) {
  const own = done.filter((one) => one.scenario === scenario);
  const known = own.flatMap(({ knownMs }) => knownMs ?? []).toSorted((a, b) => a - b);
  const sum = (pick: (one: Done) => number): number => own.reduce((total, one) => total + pick(one), 0);
  return {
    scenario,
    seeds: own.length,
    knownMs: { p50: quantile(known, 0.5), p99: quantile(known, 0.99), max: quantile(known, 1) },
    messagesPerNodePerS: sum((one) => one.messagesPerNodePerS) / own.length,
    falseDeaths: sum((one) => one.falseDeaths),
    virtualS: sum((one) => one.virtualS),
    failed: own.flatMap(({ seed, violation }) => (violation === undefined ? [] : [{ seed, violation }])),
  };
}

function tableOf(rows: readonly ReturnType<typeof rowOf>[]): string {
  const ms = (value: number): string => (Number.isNaN(value) ? '–' : value.toFixed(0)).padStart(8);
  const lines = rows.map(({ scenario, seeds, knownMs, messagesPerNodePerS, falseDeaths, virtualS, failed }) =>
    [
      `${failed.length === 0 ? ' ' : '✗'} ${scenario.padEnd(10)}${String(seeds).padStart(6)}`,
      `${ms(knownMs.p50)}${ms(knownMs.p99)}${ms(knownMs.max)}${messagesPerNodePerS.toFixed(1).padStart(12)}`,
      `${String(falseDeaths).padStart(9)} in ${virtualS.toFixed(0)} s`,
      ...failed.slice(0, 3).map(({ seed, violation }) => `\n    seed ${seed}: ${violation}`),
    ].join(''),
  );
  const head = '  scenario   seeds  known to all p50, p99, max ms  messages/s  falsely dead';
  return `${head}\n${lines.join('\n')}\n`;
}

function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}

function wholeNumber(option: string, text: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 1)
    throw new RangeError(`${option} takes a whole number from 1, not ${text}.`);
  return number;
}

if (!isMainThread && workerData === 'membership') {
  parentPort?.on('message', (job: Job) => parentPort?.postMessage(simulate(job)));
} else {
  try {
    process.exitCode = await main();
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    process.exitCode = 2;
  }
}
