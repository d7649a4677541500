import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { SITE } from '../../core/site/local-mesh/index.ts';
import { isInstalled } from '../support/peers.ts';
import { cpuMs } from './broker/proc.ts';
import type { Figure } from './figures.ts';
import { Generator } from './ingest/generator.ts';
import { startLattice } from './ingest/lattice.ts';
import { CACHE, nodeRedFolder } from './ingest/node-red.ts';
import { startPeer } from './ingest/peer.ts';
import { figuresOf, lineOf } from './ingest/report.ts';
import { addRules, costFigure } from './ingest/rules.ts';
import { nextRate } from './ingest/search.ts';
import type { Side } from './ingest/side.ts';
import { type Extent, LATENCY_MS_MAX, type Trial, tryRate } from './ingest/trial.ts';
import { untilStored } from './ingest/until-stored.ts';
import { checkCases, FLAG, readOptions, refuse, runIn, TEXT, TEXTS, wholeNumber } from './program.ts';

/* Measures readings per second from devices into the store on one machine, for Lattice and a typical stack. See --help. */
const DEVICES = 1_000;
const CONNECTIONS = 20;
/** Starting rates, in readings/s, that Lattice and the peer are sure to sustain. */
const FIRST = { ours: 4_000, peer: 250 };
const FIRST_QUICK = { ours: 16_000, peer: 1_000 };
const WHOLE: Extent & { halvings: number } = { warmUpMs: 2_000, measureMs: 10_000, quietMs: 20_000, halvings: 2 };
const QUICK: typeof WHOLE = { warmUpMs: 500, measureMs: 2_500, quietMs: 8_000, halvings: 1 };
/** An unmeasured run that covers JIT compilation and the registration of new devices. */
const COLD = { perSecond: 500, warmUpMs: 0, measureMs: 6_000 };
/** With --quick, a search starts no trial after this time. */
const QUICK_SEARCH_MS = 12_000;
/** The search for the highest rate is too coarse to show 5%, so --rules compares CPU time at one rate. */
const RULES = { perSecond: 10_000, rounds: 5, roundsQuick: 2 };
const KINDS = ['numbered', 'plain', 'tasmota'];

const HELP = `npm run bench -- ingest [OPTIONS]

Readings a second from devices into the store, with QoS 1 and everything on this machine: through a mesh as \`lattice up\` makes it, and
through Mosquitto, Node-RED and InfluxDB, set up as their documentation says. ${DEVICES.toLocaleString('en')} devices on ${CONNECTIONS} connections publish at a steady rate;
twice as many until it does not hold, then half way between. A rate holds when the store has every reading that was acknowledged,
once, and a query shows 99% of them less than ${LATENCY_MS_MAX / 1_000} s after they were due, no later at the end than at the beginning. What is not there
when the store has had nothing new for ${WHOLE.quietMs / 1_000} s (${QUICK.quietMs / 1_000} s with --quick) counts as missing. Ends with code 1 when a goal is missed, with
2 when it cannot run. A whole run takes some ten minutes, and wants the machine for itself.

Both sides get numbered readings (with ts, boot and seq), then plain ones (metrics only). Lattice also gets nested Tasmota telemetry.
The first run installs Node-RED from the registry into ${CACHE}; it is no dependency of Lattice.

  --quick          shorter trials: about a minute for each kind of reading
  --case KIND      only numbered, plain or tasmota readings
  --without-peer   only Lattice
  --rate N         only this rate, for Lattice alone
  --rules N        instead: the CPU time that N alert rules add, in alternating trials on two meshes at --rate (default: ${RULES.perSecond})
  --brokers N      brokers of the mesh (default: 1)
  --gateways N     gateways of the mesh (default: 1)
  --encrypt        with encryption at rest
  --tls            with TLS on every connection
  --profile DIR    where CPU profiles of our processes go
  --json           ends in one line of figures
  --help           this text

Examples:
  $ npm run bench -- ingest --quick
  $ npm run bench -- ingest --rate 10000 --profile .artifacts/profile
  $ npm run bench -- ingest --rules 1000
  $ npm run bench -- ingest --json | tail -1`;

const options = readOptions(HELP, {
  quick: FLAG,
  case: TEXTS,
  'without-peer': FLAG,
  rate: TEXT,
  brokers: TEXT,
  gateways: TEXT,
  profile: TEXT,
  rules: TEXT,
  encrypt: FLAG,
  tls: FLAG,
});
checkCases(options.case, KINDS);
const rate = options.rate === undefined ? undefined : wholeNumber('rate', options.rate, 1);
const counts = {
  brokers: wholeNumber('brokers', options.brokers, 1),
  gateways: wholeNumber('gateways', options.gateways, 1),
};
const extent = options.quick ? QUICK : WHOLE;
const first = options.quick ? FIRST_QUICK : FIRST;
const rules = wholeNumber('rules', options.rules, 0);
const devices = Array.from({ length: DEVICES }, (_, index) => `bench-${String(index).padStart(4, '0')}`);
const hasPeer = !options['without-peer'] && rate === undefined && rules === 0;
if (hasPeer) {
  for (const peer of ['mosquitto', 'influxd'] as const) {
    if (!isInstalled(peer)) refuse(`${peer} is missing: see CONTRIBUTING.md, or leave it out by --without-peer`);
  }
}
await runIn(tmpdir(), 'bench-ingest', compare);

async function compare(folder: string): Promise<void> {
  const nodeRed = hasPeer ? await nodeRedFolder(say) : undefined;
  const keyFile = options.encrypt ? join(folder, 'encryption.key') : undefined;
  if (keyFile !== undefined) writeFileSync(keyFile, randomBytes(32).toString('hex'), { mode: 0o600 });
  const [processor] = cpus();
  say(`${cpus().length} cores (${processor?.model ?? 'unknown'}), for the load generator too.`);
  const figures: ReturnType<typeof figuresOf> = [];
  const start = (): ReturnType<typeof startLattice> =>
    startLattice(counts, {
      folder,
      profileTo: options.profile,
      keyFile,
      settings: { tls: { required: options.tls === true } },
    });
  if (rules > 0) figures.push({ ...(await costOfRules(start, options.case?.[0] ?? 'numbered')), peer: null });
  for (const kind of rules > 0 ? [] : (options.case ?? KINDS)) {
    const ours = await trialsOf(await start(), first.ours, kind);
    const peers =
      nodeRed === undefined || kind === 'tasmota'
        ? undefined
        : await trialsOf(await startPeer(join(folder, kind), nodeRed), first.peer, kind);
    const prefix = kind === 'numbered' ? '' : `${kind}: `;
    figures.push(...figuresOf(ours, peers).map((figure) => ({ ...figure, name: prefix + figure.name })));
  }
  say('');
  for (const { name, value, unit, goal, ok, peer } of figures) {
    const beside = peer === null ? '' : `   beside ${peer.toLocaleString('en')}`;
    say(
      `${ok ? ' ' : '✗'} ${name.padEnd(50)} ${value.toLocaleString('en').padStart(9)} ${unit.padEnd(11)} ${goal}${beside}`,
    );
  }
  if (options.json) say(JSON.stringify({ bench: 'ingest', figures }));
  if (figures.some(({ ok }) => !ok)) process.exitCode = 1;
}

/** Searches for the highest sustained rate until it is found or time runs out, then stops the side. */
async function trialsOf(side: Side, firstRate: number, kind: string): Promise<Trial[]> {
  await untilStored(side);
  const generator = new Generator();
  const trials: Trial[] = [];
  const isPlain = kind !== 'numbered';
  say(`\n${side.name}, ${kind} readings`);
  try {
    await warmUp(side, generator, kind);
    const quickEndMs = performance.now() + QUICK_SEARCH_MS;
    while (!options.quick || !trials.some(({ isHeld }) => isHeld) || performance.now() < quickEndMs) {
      const next =
        rate === undefined ? nextRate(trials, firstRate, extent.halvings) : trials.length === 0 ? rate : undefined;
      if (next === undefined) break;
      const trial = await tryRate(side, generator, devices, next, { ...extent, isPlain });
      trials.push(trial);
      say(lineOf(trial));
    }
    return trials;
  } finally {
    generator.close();
    await side.stop();
  }
}

async function warmUp(side: Side, generator: Generator, kind: string): Promise<void> {
  const { ports, ca, username, password } = side;
  const isTasmota = kind === 'tasmota';
  await generator.open({ ports, ca, username, password, site: SITE, devices, connections: CONNECTIONS, isTasmota });
  await tryRate(side, generator, devices, COLD.perSecond, { ...extent, ...COLD, isPlain: kind !== 'numbered' });
}

async function costOfRules(start: () => ReturnType<typeof startLattice>, kind: string): Promise<Figure> {
  const runs = [];
  try {
    for (const count of [0, rules]) {
      const run = { count, side: await start(), generator: new Generator(), costsUs: [] as number[] };
      runs.push(run);
      await untilStored(run.side);
      await addRules(run.side.endpoints, count, devices);
      await warmUp(run.side, run.generator, kind);
    }
    for (let round = 0; round < (options.quick ? RULES.roundsQuick : RULES.rounds); round++) {
      for (const { count, side, generator, costsUs } of round % 2 === 0 ? runs : runs.toReversed()) {
        const { brokers, gateways, store } = side.endpoints;
        const usedMs = (): number => [...brokers, ...gateways, store].reduce((sum, { pid }) => sum + cpuMs(pid), 0);
        const beforeMs = usedMs();
        const trial = await tryRate(side, generator, devices, rate ?? RULES.perSecond, {
          ...extent,
          isPlain: kind !== 'numbered',
        });
        costsUs.push((1_000 * (usedMs() - beforeMs)) / trial.stored);
        say(`${lineOf(trial)}; ${count} rules, ${costsUs.at(-1)?.toFixed(1)} µs of CPU for each`);
      }
    }
    return costFigure(rules, runs[0]?.costsUs ?? [], runs[1]?.costsUs ?? []);
  } finally {
    for (const { side, generator } of runs) {
      generator.close();
      await side.stop();
    }
  }
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
