import { tmpdir } from 'node:os';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { KvClient } from './failover/client.ts';
import { Cluster } from './failover/cluster.ts';
import { latticeWith } from './failover/contenders.ts';
import { percentile, rounded } from './figures.ts';
import { readOptions, refuse, runIn, TEXT } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

/*
 * Soak test of three Raft members whose event loops are blocked half of the time. A slow leader must not be taken for dead. See
 * --help.
 */
const MINUTES = 10;
const BLOCKED_MS = { msMin: 10, msMax: 200 };
/** A member's own write timeout. */
const PUT_TIMEOUT_MS = 5_000;
/** Pause between writes. */
const PAUSE_MS = 20;
const TELL_EVERY_MS = 30_000;
const MS_PER_S = 1_000;
const MS_PER_MINUTE = 60 * MS_PER_S;

const HELP = `npm run soak:consensus [-- OPTIONS]

Three members on this machine, each a process whose event loop is blocked for ${BLOCKED_MS.msMin} to ${BLOCKED_MS.msMax} ms, runs for as long, and so on, while a
client writes at each in turn. Ends with code 1 when a member has stood for election after the first leader was found, or when a write
was not acknowledged within ${PUT_TIMEOUT_MS / MS_PER_S} s; with 2 when it cannot run.

  --minutes N   how long (default: ${MINUTES})
  --seed TEXT   of the blocks; printed (default: by the time of day)
  --data DIR    where the members keep their data (default: ${tmpdir()})
  --json        ends in one line of figures
  --help        this text

Examples:
  $ npm run soak:consensus -- --minutes 1
  $ npm run soak:consensus -- --json | tail -1`;

const options = readOptions(HELP, {
  minutes: { ...TEXT, default: String(MINUTES) },
  seed: { ...TEXT, default: String(Date.now()) },
  data: { ...TEXT, default: tmpdir() },
});
if (!(Number(options.minutes) > 0)) refuse('--minutes takes a number above 0.');
await runIn(options.data, 'soak-consensus', (folder) => soak(folder, Number(options.minutes) * MS_PER_MINUTE));

async function soak(folder: string, durationMs: number): Promise<void> {
  process.stdout.write(`seed ${options.seed}\n`);
  const client = new KvClient();
  const cluster = await Cluster.start(latticeWith({ blocked: { ...BLOCKED_MS, seed: options.seed } }), folder, client);
  const firstTerm = await highestTerm(cluster);
  process.stdout.write(`the first leader leads in term ${firstTerm}\n`);
  const startMs = performance.now();
  let told = { atMs: startMs, writes: 0 };
  const latenciesMs: number[] = [];
  let failed = 0;
  for (let turn = 0; performance.now() - startMs < durationMs; turn++) {
    const port = cluster.ports[turn % cluster.ports.length] as number;
    const beginMs = performance.now();
    try {
      await client.put(port, 'soak', String(turn), AbortSignal.timeout(PUT_TIMEOUT_MS));
      latenciesMs.push(performance.now() - beginMs);
    } catch {
      failed += 1;
    }
    if (performance.now() - told.atMs > TELL_EVERY_MS) {
      const perSecond = ((latenciesMs.length - told.writes) * MS_PER_S) / (performance.now() - told.atMs);
      const minutes = (performance.now() - startMs) / MS_PER_MINUTE;
      const term = await highestTerm(cluster);
      process.stdout.write(`${minutes.toFixed(1)} min: term ${term}, ${perSecond.toFixed(1)} writes/s\n`);
      told = { atMs: performance.now(), writes: latenciesMs.length };
    }
    await delay(systemClock, PAUSE_MS);
  }
  const terms = (await highestTerm(cluster)) - firstTerm;
  await cluster.stop();
  client.close();
  tellFigures('soak-consensus', figuresOf(terms, failed, latenciesMs), options.json);
}

function figuresOf(terms: number, failed: number, latenciesMs: readonly number[]): OwnFigure[] {
  const ms = (part: number): number => rounded(percentile(latenciesMs, part), 0);
  return [
    figureOf('terms after the first', terms, 'terms', '= 0', terms === 0),
    figureOf('writes not acknowledged', failed, 'writes', '= 0', failed === 0),
    figureOf('writes', latenciesMs.length, 'writes'),
    figureOf('latency p50', ms(0.5), 'ms'),
    figureOf('latency p99', ms(0.99), 'ms'),
  ];
}

async function highestTerm(cluster: Cluster): Promise<number> {
  return Math.max(...(await cluster.statuses()).map((status) => status?.term ?? 0));
}
